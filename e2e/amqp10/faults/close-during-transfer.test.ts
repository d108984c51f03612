// A drain, detach, end or close never overtakes messages that have already left their queue.
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { fields } from "@amqp/codec10";
import { describe, expect, it } from "vitest";
import { openChannel, startStage } from "../../harness/faults/stage.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { until } from "../../harness/patience.ts";

const DELETIONS = /STREAM\.(MSG\.DELETE|PURGE)/;

describe.each(["entity", "sessions"])("receive-and-delete from '%s', while deletions are under way", (address) => {
  it.each(["flow", "detach", "end", "close", "stop"] as const)("the transfer precedes the %s", async (ending) => {
    const { sdk, tap, gateway, peer: open } = await startStage();
    await sdk.createSender(address).sendMessages({ body: "a", sessionId: "s" });
    await sdk.close();
    const peer = open();
    await peer.putToken(gateway.port);
    const filter = address === "sessions" ? fields({ "com.microsoft:session-filter": "s" }) : undefined;
    const handle = await peer.receiver({ address, filter }, true);
    peer.frames.length = 0;
    tap.hold(DELETIONS);
    peer.flow(handle, 1);
    await until(() => tap.heldCount > 0);
    if (ending === "flow") peer.flow(handle, 1, true);
    else if (ending === "detach") peer.send({ type: "detach", handle, closed: true });
    else if (ending === "stop") void gateway.stop();
    else peer.send({ type: ending });
    const last = ending === "stop" ? "close" : ending;
    await (last === "close" ? sleep(100) : peer.ping());
    tap.release();
    await until(() => peer.types.includes(last));
    expect(peer.types).toEqual(["transfer", last]);
  });
});

it("Microsoft's SDK gets deleted messages after its drain has timed out", async () => {
  const { sdk, tap } = await startStage();
  await sdk.createSender("entity").sendMessages({ body: "a" });
  tap.hold(DELETIONS);
  const receiver = sdk.createReceiver("entity", { receiveMode: "receiveAndDelete" });
  const received = receiver.receiveMessages(5, { maxWaitTimeInMs: 300 });
  await Promise.race([received, sleep(1_000)]);
  tap.release();
  const all = [...(await received), ...(await receiver.peekMessages(5))];
  expect(all.map(({ body }) => body)).toEqual(["a"]);
});

describe.each([false, true])("pre-settled messages behind the session window (drain: %s)", (drain) => {
  const large = "b".repeat(10_000);

  it.each([
    ["unsent", 1],
    ["split", 2],
  ])("stay in the queue at a detach: %s", async (_, window) => {
    const { fill, takeAll, peer: open } = await startStage();
    await fill("a", large);
    const peer = open(window);
    const handle = await peer.receiver({ address: "plain" }, true);
    peer.flow(handle, 2, drain);
    await until(() => peer.types.filter((type) => type === "transfer").length === window);
    await peer.ping();
    peer.send({ type: "detach", handle, closed: true });
    await until(() => peer.types.includes("detach"));
    expect((await takeAll("plain")).map(({ length }) => length)).toEqual([large.length]);
  });

  it("leave the queue when the window opens", async () => {
    const { fill, takeAll, nats, gateway, peer: open } = await startStage();
    await fill(large);
    const peer = open(1);
    const handle = await peer.receiver({ address: "plain" }, true);
    peer.flow(handle, 1, drain);
    await until(() => peer.types.includes("transfer"));
    peer.flow(handle, 1, drain, 100);
    await until(() => peer.frames.some((frame) => frame.type === "transfer" && !frame.more));
    expect(await takeAll("plain")).toEqual([]);
    // A stop would return a message that is still unacknowledged.
    await gateway.stop();
    const next = await bootGateway({ env: { NATS_URL: nats.url } });
    expect(await (await openChannel(next.url)).get("plain")).toBe(false);
    await next.stop();
  });
});

it("basic.get without acknowledgement keeps the message if the gateway closes the connection first", async () => {
  const { fill, takeAll, tap, gateway } = await startStage();
  await fill("a");
  const channel = await openChannel(gateway.url);
  tap.hold(/MSG\.NEXT\..*plain/);
  const got = channel.get("plain", { noAck: true });
  await until(() => tap.heldCount > 0);
  // A malformed frame.
  // Cast: amqplib's types omit the socket.
  (channel.connection as unknown as { stream: Socket }).stream.write(Buffer.alloc(8, 0));
  await expect(got).rejects.toThrow();
  tap.release();
  await expect.poll(() => takeAll("plain")).toEqual(["a"]);
});

it("basic.cancel-ok follows every message that a consumer without acknowledgement has taken", async () => {
  const { fill, takeAll, channel } = await startStage();
  const sent = Array.from({ length: 300 }, (_, n) => `${n}`);
  await fill(...sent);
  const received: string[] = [];
  const { consumerTag } = await channel.consume("plain", (message) => received.push(`${message?.content}`), {
    noAck: true,
  });
  await channel.cancel(consumerTag);
  expect([...received, ...(await takeAll("plain"))]).toEqual(sent);
});
