/** JetStream restarts and forgets what it delivered last: a client may hold it all the same, or have seen it. */

import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { LocalVirtualHost } from "../src/host/local-virtual-host.ts";
import type { Delivery } from "../src/ports/message.ts";
import type { Client } from "../src/ports/virtual-host.ts";
import { before } from "./before.ts";
import { openRig, publish, queueSpec, type Rig, Taker } from "./rig.ts";

const MESSAGES = 20;

let server: NatsServer;
let rigs: Rig[];

beforeEach(async () => {
  server = await startNats();
  // The leader takes its time to learn who was given what.
  const slow = await openRig(server.url, {
    js: (js) => before(js, "consumerState", () => new Promise((resolve) => setTimeout(resolve, 700))),
  });
  rigs = [slow, await openRig(server.url), await openRig(server.url)];
});
afterEach(async () => {
  for (const rig of rigs) await rig.drop();
  await server.stop();
});

/** Delivers at one gateway, whose client has no room for more; the last of it JetStream has forgotten after this. */
async function deliverAndCrash(
  touched: boolean,
  whileAway?: () => Promise<void>,
): Promise<[Taker, LocalVirtualHost, Client]> {
  const [, giver, other] = rigs.map(({ broker }) => broker) as [LocalVirtualHost, LocalVirtualHost, LocalVirtualHost];
  const [given, asking] = [giver.openClient(), other.openClient()];
  await giver.declareQueue(given, queueSpec("q"));
  if (touched) await other.checkQueue(asking, "q");
  const taker = await Taker.on(giver, given, "q", MESSAGES);
  for (let n = 1; n <= MESSAGES; n++) {
    await publish(giver, "", "q", `${n}`);
    while (taker.deliveries.length < n) await new Promise((resolve) => setImmediate(resolve));
  }
  await server.kill();
  await whileAway?.();
  await server.restart();
  return [taker, other, asking];
}

async function getAll(broker: LocalVirtualHost, session: Client): Promise<Delivery[]> {
  const got: Delivery[] = [];
  for (;;) {
    const answer = await broker.get(session, "q", { acknowledge: false });
    if ("code" in answer) throw new Error(answer.text);
    if (answer.delivery === undefined) return got;
    got.push(answer.delivery);
  }
}

const unflagged = (all: readonly Delivery[]): number => all.filter(({ redelivered }) => !redelivered).length;

test.each([
  ["basic.get where others had delivered waits until it is known what", true],
  ["so does whoever touches a queue for the first time only then", false],
])("%s", async (_, touched) => {
  const [taker, other, session] = await deliverAndCrash(touched);
  expect(await getAll(other, session)).toEqual([]);
  for (const delivery of taker.deliveries) delivery.settle("requeue");
  await expect.poll(() => other.checkQueue(session, "q")).toMatchObject({ messages: MESSAGES });
  const got = await getAll(other, session);
  expect(got.length).toBe(MESSAGES);
  expect(unflagged(got)).toBe(0);
});

test.each([
  ["as soon as the connection is back", false],
  ["later", true],
])("messages acknowledged after the restart are not redelivered: %s", async (_, isLater) => {
  const [taker, other, session] = await deliverAndCrash(true);
  if (isLater) expect(await getAll(other, session)).toEqual([]);
  for (const delivery of taker.deliveries) delivery.settle("complete");
  expect(await getAll(other, session)).toEqual([]);
  await publish(other, "", "q", "next");
  expect((await getAll(other, session)).map(({ body }) => Buffer.from(body).toString())).toEqual(["next"]);
});

test("a consumer that comes during the outage, to a gateway that never used the queue, gets flagged messages only", async () => {
  const other = (rigs[2] as Rig).broker;
  let subscribing: Promise<Taker> | undefined;
  const [taker] = await deliverAndCrash(false, async () => {
    await expect.poll(() => other.isConnected).toBe(false);
    subscribing = Taker.on(other, other.openClient(), "q");
  });
  await taker.subscription?.cancel();
  const late = await (subscribing as Promise<Taker>);
  for (const delivery of taker.deliveries) delivery.settle("requeue");
  await expect.poll(() => late.deliveries.length).toBeGreaterThanOrEqual(MESSAGES);
  expect([late.deliveries.length, unflagged(late.deliveries)]).toEqual([MESSAGES, 0]);
});
