// A failed assertion ends only its connection or queue owner. These tests damage the state of a gateway in their own
// process.

import { drain } from "@amqp/harness/amqplib/drain.ts";
import { closeBooks, leftByClients } from "@amqp/harness/books.ts";
import { bootGateway } from "@amqp/harness/gateways/booted.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { Count, takeFailedAssertions } from "@amqp/util";
import { connect, type GetMessage } from "amqplib";
import { afterEach, describe, expect, it, vi } from "vitest";
import { UnsettledMap } from "../../../packages/core/src/queue/state/unsettled-map.ts";
import { Quota } from "../../../packages/protocols/src/server/quota.ts";

const BODIES = [..."0123456789"];

afterEach(() => void vi.restoreAllMocks());

async function channelOn({ url }: { readonly url: string }) {
  const connection = (await connect(url)).on("error", () => undefined);
  return (await connection.createConfirmChannel()).on("error", () => undefined);
}

describe.each([
  ["hip", "classic"],
  ["rabbitmq", "classic"],
  ["rabbitmq", "quorum"],
])("an unsettled map that has lost three of ten messages (%s, %s)", (profile, type) => {
  async function damage() {
    const env = { AMQP_PROFILE: profile, NATS_URL: (await startNats()).url };
    const gateway = await bootGateway({ env });
    const channel = await channelOn(gateway);
    await channel.assertQueue("q", { arguments: { "x-queue-type": type } });
    for (const body of BODIES) channel.sendToQueue("q", Buffer.from(body), { persistent: true });
    await channel.waitForConfirms();
    const hold = vi.spyOn(UnsettledMap.prototype, "hold");
    const held: GetMessage[] = [];
    for (const _ of BODIES) held.push((await channel.get("q")) as GetMessage);
    const { entries } = hold.mock.contexts.at(-1) as UnsettledMap;
    for (const sequence of [...entries.keys()].slice(2, 5)) entries.delete(sequence);
    return { env, gateway, channel, held };
  }

  it("is replaced while its client stays connected", async () => {
    const { gateway, channel, held } = await damage();
    channel.ack(held[0] as GetMessage);
    channel.nackAll(true);
    expect(await drain(channel, "q")).toEqual(BODIES.slice(1));
    expect(gateway.lines.filter(({ task }) => task === "assertion")).toMatchObject([{ level: "error", queue: "q" }]);
    expect(takeFailedAssertions()).toHaveLength(1);
    await gateway.stop();
  });

  it("writes no last checkpoint when the gateway stops", async () => {
    const { env, gateway } = await damage();
    await gateway.stop();
    const next = await bootGateway({ env });
    expect(await drain(await channelOn(next), "q")).toEqual(BODIES);
    expect(takeFailedAssertions()).toHaveLength(1);
    await next.stop();
  });
});

it("a negative count closes only its connection", async () => {
  const gateway = await bootGateway();
  const [damaged, other] = [await channelOn(gateway), await channelOn(gateway)];
  const consuming = vi.spyOn(Quota.prototype, "consuming");
  await damaged.assertQueue("q");
  await damaged.consume("q", () => undefined);
  const closed = new Promise((resolve) => damaged.once("close", resolve));
  const quota = consuming.mock.contexts[0] as Quota;
  for (const change of [-1, -1, 1, 1] as const) quota.consuming(change);
  await closed;
  expect(gateway.lines).toContainEqual(expect.objectContaining({ level: "error", msg: "connection failed: bug" }));
  expect(takeFailedAssertions()).toMatchObject([{ message: "assertion failed: the count of consumers is -1" }]);
  expect(await other.checkQueue("q")).toMatchObject({ queue: "q" });
  await gateway.stop();
});

it("a negative count of the gateway is logged as a bug", async () => {
  const gateway = await bootGateway();
  const count = new Count("cursors");
  for (const change of [-1, 1]) count.add(change);
  await expect.poll(() => gateway.lines.filter(({ task }) => task === "assertion")).toMatchObject([{ level: "error" }]);
  expect(takeFailedAssertions()).toHaveLength(1);
  await gateway.stop();
});

it("the harness reports a count that a departed client has not returned", async () => {
  const gateway = await bootGateway();
  const connection = await connect(gateway.url);
  const channel = await connection.createChannel();
  await channel.assertQueue("q");
  await channel.consume("q", () => undefined);
  vi.spyOn(Quota.prototype, "consuming").mockReturnValue();
  await connection.close();
  await expect.poll(() => leftByClients(0)).toContain('"consumers":1');
  await gateway.stop();
  expect(await closeBooks(0)).toContain('"consumers":1');
});
