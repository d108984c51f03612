// The model of a consumer and a real nats-server get the same random steps, and must give the same answers.
import { setTimeout as sleep } from "node:timers/promises";
import { randomOf } from "@amqp/harness/random.ts";
import { Fetch } from "@amqp/jetstream/internal";
import { compareVersions } from "@amqp/util";
import { expect, it } from "vitest";
import type { ConsumerState, PulledMessage } from "../../../../core/src/ports/jetstream.ts";
import { setStage } from "../../../../core/test/queue/stage.ts";
import { Nats } from "./server.ts";

const stage = setStage("model");
const ACK_WAIT_MS = 20;
const CONTENT = {
  properties: new Uint8Array(2),
  body: new Uint8Array(0),
  format: "amqp-0-9-1",
  routed: undefined,
} as const;

it.for([1, 2, 3])("pulls, acks, naks, expiries and purges agree with nats-server: seed %i", async (seed) => {
  const { site, name, subject } = stage;
  const random = randomOf(seed, "model");
  const nats = new Nats(1);
  const consumer = nats.newConsumer({ queue: name, filters: [subject], revision: 0, queueId: 1, isInMemory: true });
  nats.consumers.set(name, consumer);
  const { model } = consumer;
  // A purge has to remove something.
  await site.publish("amqp.unwanted.k", 100);
  const base = await site.js.lastSequence();
  const fetch = new Fetch<PulledMessage>(
    (sink) => site.js.openPull(name, sink),
    () => expect.fail("a message came unasked"),
  );
  const facts = (offset: number) => (message: PulledMessage) => [
    message.sequence - offset,
    message.deliverySequence,
    message.attempts,
  ];
  const counts = ({ pending, ackPending, deliveredSequence }: Partial<ConsumerState> = {}) => [
    pending,
    ackPending,
    deliveredSequence,
  ];
  const other = await site.connect();
  // The simulation assumes the worse behaviour of the earlier servers.
  const purgeKeepsNaks = compareVersions(`${other.info?.version}`, "2.15.4") >= 0;
  const settle = async (sequence: number, how: string) => {
    other.publish(`$JS.ACK.AMQP.${name}.1.${base + sequence}.${model.state.deliveredSequence}.0.0`, how);
    await other.flush();
    await site.js.settled(name);
  };
  for (let step = 0, purged = base - 99; step < 100; step++) {
    const action = random.pick(["publish", "publish", "pull", "pull", "ack", "nak", "nak", "nak", "purge"]);
    if (step % 25 === 24) {
      // The model expires all messages at once. NATS may check at any moment, so all must be due before the ack wait is
      // shortened. An earlier expiry can have moved a message's time into the future, which "in progress" resets.
      for (const sequence of model.position.pending.keys()) await settle(sequence, "+WPI");
      await sleep(2 * ACK_WAIT_MS);
      const spec = (await site.js.consumerState(name)) as ConsumerState;
      await site.js.updateConsumer({ ...spec, ackWaitMs: ACK_WAIT_MS }, () => undefined);
      await sleep(400);
      await site.js.updateConsumer(spec, () => undefined);
      model.expire();
    }
    // Also messages that are settled, or not delivered yet.
    const sequence = random.integer(1, nats.last + 1);
    if (action === "publish") {
      await site.publish(subject, 1);
      nats.store([{ ...CONTENT, subject }]);
    } else if (action === "pull") {
      const [count, expected] = [random.integer(1, 3), [] as PulledMessage[]];
      model.request({ left: count, send: (message) => expected.push(message), ended() {} }, false);
      expect((await fetch.request(count)).messages.map(facts(base)), `step ${step}`).toEqual(expected.map(facts(0)));
    } else if (action === "purge") {
      await site.js.trim(purged++, () => undefined);
      if (!purgeKeepsNaks) nats.remove(() => false, true);
    } else if (sequence <= nats.last && !model.redeliveries.includes(sequence)) {
      // A plain nak: the adapter's delayed one would bring a purged nak back after a second.
      await settle(sequence, action === "ack" ? "+ACK" : "-NAK");
      model.settle(sequence, action);
    }
    await site.js.settled(name);
    await expect.poll(async () => counts(await site.js.consumerState(name))).toEqual(counts(model.state));
  }
  await fetch.close();
  await other.close();
});

// A single real server cannot lag, so there the deletion follows the delivery. In the model it precedes the delivery,
// and the consumer's server applies it only afterwards.
it("a message that a lagging server has delivered after its deletion is not redelivered", async () => {
  const { site, name, subject } = stage;
  const base = await site.js.lastSequence();
  await site.publish(subject, 2);
  const fetch = new Fetch<PulledMessage>(
    (sink) => site.js.openPull(name, sink),
    () => expect.fail("a message came unasked"),
  );
  const { messages } = await fetch.request(2);
  await site.js.remove([base + 1], () => undefined);
  for (const { ackSubject } of messages) site.js.settle(ackSubject, "nak");
  await site.js.settled(name);
  const redelivered = (await fetch.request(2)).messages.map(({ sequence }) => sequence - base);
  await fetch.close();

  const nats = new Nats(1);
  const consumer = nats.newConsumer({ queue: name, filters: [subject], revision: 0, queueId: 1, isInMemory: true });
  nats.consumers.set(name, consumer);
  const { model, server } = consumer;
  const pull = () => {
    const sequences: number[] = [];
    model.request({ left: 2, send: ({ sequence }) => sequences.push(sequence), ended() {} }, false);
    return sequences;
  };
  nats.store(Array(2).fill({ ...CONTENT, subject }));
  server.copy = [...nats.messages];
  nats.remove(({ sequence }) => sequence === 1, false);
  expect(pull()).toEqual([1, 2]);
  server.copy = undefined;
  for (const sequence of [1, 2]) model.settle(sequence, "nak");
  expect([redelivered, pull(), model.state.ackPending]).toEqual([[2], [2], 1]);
});
