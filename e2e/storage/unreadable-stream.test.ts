// Storage that cannot be read is an error, never an empty answer or a count of 0.

import { jetstreamManager } from "@nats-io/jetstream";
import { headers } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { openChannel, startStage } from "../harness/faults/stage.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { until } from "../harness/patience.ts";
import type { Peer } from "../harness/peer.ts";

const IMPATIENT = { AMQP_NATS_TIMEOUT: "3" };

it.each([404, 408, 429, 503])("a peek asks the stream's leader if a replica answers %i", async (status) => {
  const { sdk, tap, nats } = await startStage();
  await sdk.createSender("entity").sendMessages([{ body: "a" }, { body: "b" }]);
  const replica = await connect({ servers: nats.url });
  onTestFinished(() => replica.close());
  replica.subscribe("replica", {
    callback: (_, request) => void request.respond("", { headers: headers(status, "Status") }),
  });
  await replica.flush();
  tap.redirect(/DIRECT\.GET\.(?!KV_)/, "replica");
  expect(await sdk.createReceiver("entity").peekMessages(5)).toMatchObject([{ body: "a" }, { body: "b" }]);
});

it("a full page of a peek needs only the direct get", async () => {
  const { sdk, tap } = await startStage();
  await sdk.createSender("entity").sendMessages([{ body: "a" }, { body: "b" }]);
  tap.redirect(/MSG\.GET\.(?!KV_)/);
  expect(await sdk.createReceiver("entity").peekMessages(2)).toHaveLength(2);
});

it("a peek fails if no server answers for the stream", async () => {
  const { sdk, tap } = await startStage(IMPATIENT);
  await sdk.createSender("entity").sendMessages({ body: "a" });
  tap.redirect(/(DIRECT|MSG)\.GET\.(?!KV_)/);
  await expect(sdk.createReceiver("entity").peekMessages(5)).rejects.toThrow(/JetStream/);
});

async function expectDrainToFail(peer: Peer, handle: number): Promise<void> {
  peer.frames.length = 0;
  peer.flow(handle, 1, true);
  // The drain is answered too, because a client that waits for that answer would otherwise hang.
  await until(() => peer.frames.length > 1);
  expect(peer.frames.slice(0, 2)).toMatchObject([
    { type: "flow", linkCredit: 0 },
    { type: "detach", error: { condition: "amqp:internal-error" } },
  ]);
}

it.each(["plain", "entity"])("a drain of '%s' fails if no server answers for its consumer", async (address) => {
  const { sdk, fill, tap, gateway, peer: open } = await startStage();
  await fill("a");
  await sdk.createSender("entity").sendMessages({ body: "a" });
  const peer = open();
  if (address === "entity") await peer.putToken(gateway.port);
  const handle = await peer.receiver({ address });
  tap.redirect(/MSG\.NEXT\..*(plain|entity)/);
  await expectDrainToFail(peer, handle);
});

it("a drain after waiting for Service Bus messages fails while NATS is disconnected", async () => {
  const { tap, gateway, peer: open } = await startStage();
  const peer = open();
  await peer.putToken(gateway.port);
  const handle = await peer.receiver({ address: "entity" });
  peer.flow(handle, 1);
  await peer.ping();
  tap.cut();
  await until(() => gateway.lines.some(({ msg }) => /disconnected|lost/i.test(msg)));
  await peer.ping();
  await expectDrainToFail(peer, handle);
});

it("a queue whose consumer is missing is not reported as empty, and can be deleted", async () => {
  const { fill, tap, nats, gateway, channel } = await startStage({ AMQP_MANAGEMENT_PORT: "0" });
  await fill("a");
  const native = await connect({ servers: nats.url });
  onTestFinished(() => native.close());
  const manager = await jetstreamManager(native);
  // Keeps the topology leader from restoring the consumer.
  tap.redirect(/CONSUMER\.CREATE\..*plain/);
  await manager.consumers.delete(await manager.streams.find("amqp._.plain"), "plain");
  const http = new Http(managementUrl(gateway));
  expect((await http.ask("GET", "queues")).body).toMatchObject([{ name: "plain", messages: null }]);
  expect((await http.ask("GET", "queues/%2F/plain")).status).toBe(503);
  await expect((await openChannel(gateway.url)).checkQueue("plain")).rejects.toThrow();
  await expect((await openChannel(gateway.url)).get("plain")).rejects.toThrow();
  await channel.deleteQueue("plain");
});

it("deferred messages that were deleted reach their receiver although a later deletion fails", async () => {
  const { sdk, tap } = await startStage(IMPATIENT);
  await sdk.createSender("entity").sendMessages([{ body: "a" }, { body: "b" }]);
  const locking = sdk.createReceiver("entity");
  const messages = [...(await locking.receiveMessages(1)), ...(await locking.receiveMessages(1))];
  for (const message of messages) await locking.deferMessage(message);
  const deleting = sdk.createReceiver("entity", { receiveMode: "receiveAndDelete" });
  tap.hold(/MSG\.DELETE\.AMQP_SB/);
  const received = deleting.receiveDeferredMessages(messages.flatMap(({ sequenceNumber }) => sequenceNumber ?? []));
  await until(() => tap.heldCount > 0);
  tap.release();
  tap.redirect(/MSG\.DELETE\.AMQP_SB/, "$JS.API.STREAM.MSG.DELETE.missing");
  expect(await received).toMatchObject([{ body: "a" }, { body: "b" }]);
});
