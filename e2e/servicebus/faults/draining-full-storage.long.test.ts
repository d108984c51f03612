// Consumers can drain storage that senders have filled: it refuses no settlement, and takes their handlers' results.
import { encodeMessage, fields, type Outcome } from "@amqp/codec10";
import { ServiceBusAdministrationClient, type ServiceBusReceiver } from "@azure/service-bus";
import { expect, it, onTestFinished } from "vitest";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { startNats } from "../../harness/nats/server.ts";
import { fillBySending, LIMIT_BYTES, storedBytes } from "../../harness/servicebus/full-storage.ts";
import {
  connect,
  connectionString,
  putToken,
  type QueueEntry,
  receiveOne,
  startNamespace,
} from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

const LIMITED = { args: ["--stream-max-bytes", `${LIMIT_BYTES}`] };
const ACCEPTED = { type: "accepted" } as const;
const DROPPED_ONE = "1: the storage was full";
const trace = "x".repeat(4_000);
const withTrace = { deadLetterReason: "Failed", deadLetterErrorDescription: trace };
const bodyOf = (bytes: number) => ({ body: Buffer.alloc(bytes) });

async function start(queues: readonly QueueEntry[], options: object = LIMITED, topics: readonly object[] = []) {
  const gateway = await startNamespace(queues, options, topics);
  onTestFinished(gateway.stop);
  const admin = new ServiceBusAdministrationClient(connectionString(gateway.port));
  return { gateway, admin, client: connect(connectionString(gateway.port)) };
}

/** Receives this many messages, and settles those of each batch at the same time. */
async function settleAll(
  receiver: ServiceBusReceiver,
  count: number,
  settle: (message: Awaited<ReturnType<typeof receiveOne>>) => Promise<void>,
) {
  for (let left = count; left > 0;) {
    // The SDK fails a request to $management at once if its link has no credit left.
    const messages = await receiver.receiveMessages(Math.min(left, 50));
    await Promise.all(messages.map(settle));
    left -= messages.length;
  }
}

it.for([false, true])("dead letters starve no good message; with sessions: %s", async (RequiresSession) => {
  const Properties = { RequiresSession, MaxDeliveryCount: 2_147_483_647 };
  const { gateway, client } = await start([{ Name: "jobs", Properties }]);
  const count = await fillBySending(client.createSender("jobs"), { ...bodyOf(4_000), sessionId: "a" });
  const receiver = RequiresSession ? await client.acceptSession("jobs", "a") : client.createReceiver("jobs");
  for (let bad = 0; bad < 30; bad++)
    await receiver.deadLetterMessage(await receiveOne(receiver), { ...withTrace, trace, attempt: bad });
  expect(await storedBytes(gateway)).toBeLessThan(LIMIT_BYTES);
  await settleAll(receiver, count - 30, (message) => receiver.completeMessage(message));
  const letters = await client.createReceiver("jobs", { subQueueType: "deadLetter" }).peekMessages(30);
  expect(letters[0]).toMatchObject({ ...withTrace, applicationProperties: { trace, attempt: 0 } });
  expect(letters).toMatchObject(
    Array.from({ length: 30 }, (_, attempt) => ({ deadLetterReason: "Failed", applicationProperties: { attempt } })),
  );
  expect(letters.find((each) => each.applicationProperties?.trace !== trace)?.applicationProperties).toEqual({
    DeadLetterReason: "Failed",
    DeadLetterErrorDescription: `${"x".repeat(77)}…`,
    attempt: expect.any(Number),
    DroppedProperties: DROPPED_ONE,
  });
});

it("a counter survives each abandon, beside a property that is dropped", async () => {
  const { client } = await start([{ Name: "jobs", Properties: { RequiresSession: true } }]);
  await fillBySending(client.createSender("jobs"), { ...bodyOf(8_000), sessionId: "a" });
  const receiver = await client.acceptSession("jobs", "a");
  for (let attempt = 1; attempt <= 3; attempt++)
    await receiver.abandonMessage(await receiveOne(receiver), { attempt, trace: trace.repeat(20) });
  const { deliveryCount, applicationProperties } = await receiveOne(receiver);
  expect([deliveryCount, applicationProperties]).toEqual([3, { attempt: 3, DroppedProperties: DROPPED_ONE }]);
});

it.for(["AMQP_STREAM_MAX_BYTES", "max_file"])(
  "all messages are deferred, dead-lettered and deferred again within %s",
  async (limit) => {
    const Name = "q".repeat(127);
    const config = `accounts { A { jetstream { max_file: ${LIMIT_BYTES} }, users: [{ user: a }] } }\nno_auth_user: a`;
    const options = limit === "max_file" ? { env: { NATS_URL: (await startNats({ conf: config })).url } } : LIMITED;
    const { gateway, client, admin } = await start([{ Name }], options);
    const count = await fillBySending(client.createSender(Name), bodyOf(200), 20);
    const [receiver, letters] = [
      client.createReceiver(Name),
      client.createReceiver(Name, { subQueueType: "deadLetter" }),
    ];
    const text = "語".repeat(80);
    const why = { deadLetterReason: text, deadLetterErrorDescription: text, small: "s".repeat(100), trace };
    await settleAll(receiver, count, async (message) => {
      await receiver.deferMessage(message);
      for (const deferred of await receiver.receiveDeferredMessages(message.sequenceNumber ?? []))
        await receiver.deadLetterMessage(deferred, why);
    });
    await settleAll(letters, count, (message) => letters.deferMessage(message, { trace }));
    expect(await admin.getQueueRuntimeProperties(Name)).toMatchObject({ deadLetterMessageCount: count });
    expect(await storedBytes(gateway)).toBeLessThan(LIMIT_BYTES);
    await admin.createQueue("later");
  },
);

it.for(["AMQP_STREAM_MAX_BYTES", "max_file"])("small messages raise a warning before they fill %s", async (limit) => {
  const conf = `accounts { A { jetstream { max_file: ${LIMIT_BYTES} }, users: [{ user: a }] } }\nno_auth_user: a`;
  const { args = [], env = {} } =
    limit === "max_file" ? { env: { NATS_URL: (await startNats({ conf })).url } } : { ...LIMITED, env: {} };
  const { gateway, client } = await start([{ Name: "jobs" }], { env, args: [...args, "--management-port=0"] });
  const [sender, http] = [client.createSender("jobs"), new Http(managementUrl(gateway))];
  // The limit leaves 90 % of a stream to clients, and 75 % of an account. The warning begins 5 % earlier.
  const usedBytes = LIMIT_BYTES * (limit === "max_file" ? 0.72 : 0.87);
  for (let sent = 0; (await storedBytes(gateway)) + sent * 1_024 < usedBytes; sent += 20)
    await sender.sendMessages(Array.from({ length: 20 }, () => bodyOf(100)));
  await expect.poll(async () => (await http.get("status")).troubles).toMatchObject([{ kind: "storage-low" }]);
});

it("large messages are dead-lettered at the same time", async () => {
  const { client, admin } = await start([{ Name: "jobs" }]);
  const count = await fillBySending(client.createSender("jobs"), bodyOf(30_000));
  const receiver = client.createReceiver("jobs");
  await settleAll(receiver, count, (message) => receiver.deadLetterMessage(message, withTrace));
  expect(await admin.getQueueRuntimeProperties("jobs")).toMatchObject({ deadLetterMessageCount: count });
});

it("batches that are sent at the same time reserve their room", async () => {
  const { client } = await start([{ Name: "jobs" }]);
  const sender = client.createSender("jobs");
  const sends = await Promise.allSettled(
    Array.from({ length: 40 }, () => sender.sendMessages(Array.from({ length: 100 }, () => bodyOf(0)))),
  );
  const count = 100 * sends.filter(({ status }) => status === "fulfilled").length;
  const receiver = client.createReceiver("jobs");
  await settleAll(receiver, count, (message) => receiver.deferMessage(message, { text: "x".repeat(500) }));
  expect(count).toBeGreaterThan(500);
});

it("a transaction that only settles keeps the small details", async () => {
  const { gateway, client } = await start([{ Name: "jobs" }]);
  await fillBySending(client.createSender("jobs"), bodyOf(8_000));
  const worker = await Transactor.connect(gateway.port, putToken(gateway.port));
  onTestFinished(() => worker.destroy());
  const taken = await worker.take(await worker.receiver("jobs", 1, true));
  const info = fields({ DeadLetterReason: "Failed", trace: trace.repeat(20) });
  const error = { type: "error", condition: "com.microsoft:dead-letter", description: undefined, info } as const;
  const txnId = await worker.declare();
  await worker.settle(taken, txnId, { type: "rejected", error } satisfies Outcome);
  expect(await worker.discharge(txnId)).toMatchObject(ACCEPTED);
  const letter = await receiveOne(client.createReceiver("jobs", { subQueueType: "deadLetter" }));
  expect(letter.applicationProperties).toEqual({ DeadLetterReason: "Failed", DroppedProperties: DROPPED_ONE });
});

it("a dead letter that would exceed the largest message says what was cut", async () => {
  const { client } = await start([{ Name: "jobs" }], {
    env: { NATS_URL: (await startNats({ conf: "max_payload: 65536" })).url },
  });
  await client.createSender("jobs").sendMessages(bodyOf(64_000));
  const receiver = client.createReceiver("jobs");
  await receiver.deadLetterMessage(await receiveOne(receiver), { ...withTrace, trace, attempt: 1 });
  const letter = await receiveOne(client.createReceiver("jobs", { subQueueType: "deadLetter" }));
  expect(letter.applicationProperties).toEqual({
    DeadLetterReason: "Failed",
    DeadLetterErrorDescription: `${"x".repeat(77)}…`,
    attempt: 1,
    DroppedProperties: "1: the message was too large",
  });
});

const EVENTS = [{ Name: "events", Subscriptions: [..."abc"].map((Name) => ({ Name })) }];

it("deferrals leave room for the copies of a due message", async () => {
  const { client } = await start([{ Name: "jobs" }], LIMITED, EVENTS);
  const events = client.createSender("events");
  await events.scheduleMessages({ body: "due" }, new Date(Date.now() + 5_000));
  const count = await fillBySending(client.createSender("jobs"), bodyOf(200), 20);
  const receiver = client.createReceiver("jobs");
  await settleAll(receiver, count, (message) => receiver.deferMessage(message));
  expect(await receiveOne(client.createReceiver("events", "a"))).toMatchObject({ body: "due" });
});

it("dead letters leave room for their own forwarding", async () => {
  const Properties = { ForwardDeadLetteredMessagesTo: "events" };
  const { client } = await start([{ Name: "jobs", Properties }], LIMITED, EVENTS);
  const count = await fillBySending(client.createSender("jobs"), bodyOf(4_000));
  const receiver = client.createReceiver("jobs");
  await settleAll(receiver, count, (message) => receiver.deadLetterMessage(message, withTrace));
  expect(await receiveOne(client.createReceiver("events", "a"))).toMatchObject({ deadLetterReason: "Failed" });
});

it.for([
  { bytes: 8_000, isTransactional: false },
  { bytes: 8_000, isTransactional: true },
  { bytes: 10, isTransactional: false },
])("a handler sends its result first, while a producer keeps the storage full: %j", async (scene) => {
  const { gateway, client } = await start([{ Name: "jobs" }, { Name: "results" }]);
  const producer = client.createSender("jobs");
  const results = client.createReceiver("results", { receiveMode: "receiveAndDelete" });
  const worker = await Transactor.connect(gateway.port, putToken(gateway.port));
  onTestFinished(() => worker.destroy());
  const [link, sender] = [await worker.receiver("jobs", 0, true), await worker.sender("results")];
  await fillBySending(producer, bodyOf(scene.bytes), 10);
  for (let job = 0; job < 100; job++) {
    await fillBySending(producer, bodyOf(scene.bytes));
    link.grant(1);
    const taken = await worker.take(link);
    const txnId = scene.isTransactional ? await worker.declare() : undefined;
    const sent = await worker.sendOctets(sender, encodeMessage(bodyOf(scene.bytes)), txnId);
    await worker.settle(taken, txnId, ACCEPTED);
    expect(txnId === undefined ? sent : await worker.discharge(txnId)).toMatchObject(ACCEPTED);
    await receiveOne(results);
  }
  expect(await storedBytes(gateway)).toBeLessThan(LIMIT_BYTES);
});
