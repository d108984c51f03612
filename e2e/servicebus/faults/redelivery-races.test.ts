// A redelivery that races with the settlement of the previous holder. A NAK from outside stands in for the end of the
// ack wait.
import { encodeMessage } from "@amqp/codec10";
import type { ServiceBusReceivedMessage, ServiceBusReceiver } from "@azure/service-bus";
import { connect as connectNats } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { until } from "../../harness/patience.ts";
import { connect, connectionString, putToken, startNamespace } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

const READS = /STREAM\.MSG\.GET\.AMQP_SB/;

/** Two gateways, the first behind a tap, and the message "first" in the queue `in`. */
async function start() {
  const nats = await startNats();
  const tap = await NatsTap.start(nats.port);
  const open = async (NATS_URL: string) => {
    const queues = [{ Name: "in", Properties: { LockDuration: "PT5M" } }, { Name: "out" }];
    const gateway = await startNamespace(queues, { env: { NATS_URL } });
    const sdk = connect(connectionString(gateway.port));
    const transactor = () => Transactor.connect(gateway.port, putToken(gateway.port));
    return { gateway, sdk, transactor, receiver: sdk.createReceiver("in", { maxAutoLockRenewalDurationInMs: 0 }) };
  };
  const [tapped, direct] = [await open(tap.url), await open(nats.url)];
  const observer = await connectNats({ servers: nats.url });
  onTestFinished(async () => {
    tap.release();
    await Promise.all([observer.close(), tapped.gateway.stop(), direct.gateway.stop()]);
    await nats.stop();
  });
  const send = (text: string) => direct.sdk.createSender("in").sendMessages({ body: Buffer.from(text) });
  await send("first");
  const [first] = await direct.receiver.peekMessages(1);
  const redeliver = () => observer.request(`$JS.ACK.AMQP_SB.in.1.${first?.sequenceNumber}.1.0.0`, "-NAK");
  const endLeases = () => observer.request("$JS.API.STREAM.PURGE.AMQP_SB", '{"filter":"amqp-sb.in.l.*"}');
  /** The next message of a link that has requested a redelivery of the first. */
  const next = async (client: Transactor, link: Parameters<Transactor["take"]>[0]) => {
    await send("second");
    return (await client.take(link)).text;
  };
  return { nats, tap, tapped, direct, redeliver, endLeases, next };
}

function take(receiver: ServiceBusReceiver): Promise<ServiceBusReceivedMessage> {
  return until(async () => (await receiver.receiveMessages(1))[0] ?? false);
}

it.for(["holds", "has completed"])("refuses a late commit when another client %s its message", async (other) => {
  const { tap, tapped, direct, redeliver } = await start();
  const client = await tapped.transactor();
  const taken = await client.take(await client.receiver("in", 1, true));
  const txnId = await client.declare();
  void client.settle(taken, txnId, { type: "accepted" }).catch(() => undefined);
  await client.send(await client.sender("out"), "result", txnId);
  tap.hold(/^amqp-sb\./, "Nats-Batch-Id");
  const outcome = client.discharge(txnId);
  await until(() => tap.heldCount === 2);
  await redeliver();
  const again = await take(direct.receiver);
  if (other === "has completed") await direct.receiver.completeMessage(again);
  tap.release();
  expect(await outcome).toMatchObject({ type: "rejected" });
  expect(await direct.sdk.createReceiver("out").peekMessages(1)).toEqual([]);
  client.destroy();
});

it.for(["active", "deferred"])(
  "refuses a late dead letter of a message that was %s and is completed",
  async (state) => {
    const { tap, tapped, direct, redeliver, endLeases } = await start();
    const first = await take(tapped.receiver);
    const isDeferred = state === "deferred";
    const takeDeferred = async (receiver: ServiceBusReceiver) =>
      (await receiver.receiveDeferredMessages(first.sequenceNumber ?? []))[0] as ServiceBusReceivedMessage;
    if (isDeferred) await tapped.receiver.deferMessage(first);
    const held = isDeferred ? await takeDeferred(tapped.receiver) : first;
    tap.hold(/^amqp-sb\./, "Nats-Batch-Id");
    const outcome = tapped.receiver.deadLetterMessage(held).catch((error: unknown) => error);
    await until(() => tap.heldCount === 2);
    await (isDeferred ? endLeases() : redeliver());
    const again = await (isDeferred ? takeDeferred : take)(direct.receiver);
    tap.release();
    expect(await outcome).toMatchObject({ code: "MessageLockLost" });
    await direct.receiver.completeMessage(again);
    expect(await direct.sdk.createReceiver("in", { subQueueType: "deadLetter" }).peekMessages(1)).toEqual([]);
  },
);

it("drops a redelivery whose message is deleted before its record is read", async () => {
  const { tap, tapped, direct, redeliver, next } = await start();
  const held = await take(direct.receiver);
  const client = await tapped.transactor();
  const link = await client.receiver("in", 1);
  tap.hold(READS);
  await redeliver();
  await until(() => tap.heldCount > 0);
  await direct.receiver.completeMessage(held);
  tap.release();
  expect(await next(client, link)).toBe("second");
  client.destroy();
});

it("drops a redelivery whose message is being completed", async () => {
  const { tap, tapped, redeliver, next } = await start();
  const held = await take(tapped.receiver);
  tap.hold(/STREAM\.MSG\.DELETE/);
  const completed = tapped.receiver.completeMessage(held);
  await until(() => tap.heldCount > 0);
  await redeliver();
  const client = await tapped.transactor();
  const text = await next(client, await client.receiver("in", 1));
  tap.release();
  await completed;
  expect(text).toBe("second");
  client.destroy();
});

it("applies a delayed completion although the next holder rolls back", async () => {
  const { tap, tapped, direct, redeliver, next } = await start();
  const held = await take(tapped.receiver);
  tap.hold(/STREAM\.MSG\.DELETE/);
  const completed = tapped.receiver.completeMessage(held);
  await until(() => tap.heldCount > 0);
  await redeliver();
  const client = await direct.transactor();
  const link = await client.receiver("in", 1);
  const [taken, txnId] = [await client.take(link), await client.declare()];
  client.accept(taken, txnId);
  tap.release();
  await completed;
  await client.discharge(txnId, true);
  expect([taken.text, await next(client, link)]).toEqual(["first", "second"]);
  client.destroy();
});

it("drops a redelivery whose record is read across a restart of NATS", async () => {
  const { nats, tap, tapped, direct, redeliver, next } = await start();
  await take(direct.receiver);
  const client = await tapped.transactor();
  const link = await client.receiver("in", 1);
  tap.hold(READS);
  await redeliver();
  await until(() => tap.heldCount > 0);
  await nats.kill();
  await nats.restart();
  // Whether the server remembers the delivery depends on its last flush.
  await until(() => redeliver().catch(() => false));
  await take(direct.receiver);
  tap.release();
  expect(await next(client, link)).toBe("second");
  client.destroy();
});

it("refuses the late copy of a scheduled message that another gateway has forwarded", async () => {
  const nats = await startNats();
  const tap = await NatsTap.start(nats.port);
  const observer = await connectNats({ servers: nats.url });
  onTestFinished(() => observer.close().then(() => nats.stop()));
  const queues = [{ Name: "in", Properties: { ForwardTo: "out" } }, { Name: "out" }];
  const last = async (subject: string) =>
    (await observer.request("$JS.API.STREAM.MSG.GET.AMQP_SB", `{"last_by_subj":"amqp-sb.${subject}"}`)).json<{
      message?: { seq: number };
    }>().message?.seq;
  const tapped = await startNamespace(queues, { env: { NATS_URL: tap.url } });
  tap.hold(/^amqp-sb\./, "Nats-Batch-Id");
  // As JetStream does when a schedule is due.
  await observer.request("amqp-sb.in.m.due", encodeMessage({ body: Buffer.from("due") }));
  await until(() => tap.heldCount === 2);
  const direct = await startNamespace(queues, { env: { NATS_URL: nats.url } });
  const sequence = await last("in.m.due");
  await until(async () => {
    await observer.request(`$JS.ACK.AMQP_SB.$due.1.${sequence}.1.0.0`, "-NAK");
    return (await last("out.m.active")) !== undefined;
  });
  await direct.stop();
  const copy = await last("out.m.active");
  tap.release();
  await tapped.stop();
  expect(await last("out.m.active")).toBe(copy);
});
