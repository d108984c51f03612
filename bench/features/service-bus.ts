// The rows for Service Bus, with Microsoft's SDK. The SDK limits most rates, so the CPU time says more than the rate.
import { equal, ok } from "node:assert/strict";
import {
  type CreateQueueOptions,
  ServiceBusAdministrationClient,
  ServiceBusClient,
  type ServiceBusMessage,
  type ServiceBusReceiver,
  type ServiceBusSender,
} from "@azure/service-bus";
import { connectionString } from "../../e2e/harness/servicebus/entity-file.ts";
import { BODY } from "./traffic.ts";
import { type Row, type Rows, type Trial, times, uniqueName } from "./trial.ts";

const BATCH_MESSAGES = 100;
const BACKLOG = 2_000;
const RAW = { skipParsingBodyAsJson: true, maxAutoLockRenewalDurationInMs: 0 };

type Fields = (index: number) => Partial<ServiceBusMessage>;

interface Entity {
  readonly name: string;
  readonly admin: ServiceBusAdministrationClient;
  readonly client: ServiceBusClient;
  readonly sender: ServiceBusSender;
}

async function create(trial: Trial, options: CreateQueueOptions | "topic" = {}): Promise<Entity> {
  const [name, connection] = [uniqueName(), connectionString(trial.broker.port)];
  const [admin, client] = [new ServiceBusAdministrationClient(connection), new ServiceBusClient(connection)];
  await (options === "topic" ? admin.createTopic(name) : admin.createQueue(name, options));
  trial.defer(() => (options === "topic" ? admin.deleteTopic(name) : admin.deleteQueue(name)));
  trial.defer(() => client.close());
  const sender = client.createSender(name);
  // This opens the link, which is not to be timed.
  await sender.createMessageBatch();
  return { name, admin, client, sender };
}

async function send({ sender }: Entity, count: number, fields: Fields = () => ({})): Promise<void> {
  for (let sent = 0; sent < count; sent += BATCH_MESSAGES) {
    const length = Math.min(count - sent, BATCH_MESSAGES);
    await sender.sendMessages(Array.from({ length }, (_, index) => ({ body: BODY, ...fields(sent + index) })));
  }
}

async function complete(receiver: ServiceBusReceiver, count: number): Promise<void> {
  for (let left = count; left > 0;) {
    const messages = await receiver.receiveMessages(Math.min(left, BATCH_MESSAGES));
    ok(messages.length > 0, `${left} messages did not arrive`);
    await Promise.all(messages.map((message) => receiver.completeMessage(message)));
    left -= messages.length;
  }
}

async function expectCount({ admin, name }: Entity, count: number): Promise<void> {
  equal((await admin.getQueueRuntimeProperties(name)).totalMessageCount, count);
}

const scheduledIn =
  (ms: number): Fields =>
  () => ({ scheduledEnqueueTimeUtc: new Date(Date.now() + ms) });

/** Of many subscriptions, the rule of only the first one matches. */
const withRules =
  (filter: (id: number) => object): Row =>
  async (trial) => {
    const topic = await create(trial, "topic");
    await times(trial.scaled(50), (id) =>
      topic.admin.createSubscription(topic.name, `s${id}`, {
        defaultRuleOptions: { name: "rule", filter: filter(id) },
      }),
    );
    const [receiver, count] = [topic.client.createReceiver(topic.name, "s0", RAW), trial.scaled(500)];
    const fields = (): object => ({ applicationProperties: { id: 0 } });
    await trial.sustain(count, () => Promise.all([send(topic, count, fields), complete(receiver, count)]));
  };

/** Times a question about a queue with many messages. */
const ofBacklog =
  (options: CreateQueueOptions, fields: Fields, ask: (queue: Entity, count: number) => Promise<unknown>): Row =>
  async (trial) => {
    const [queue, count] = [await create(trial, options), trial.scaled(BACKLOG)];
    await send(queue, count, fields);
    await trial.sustain(1, () => ask(queue, count));
  };

const receiveAndComplete: Row = async (trial) => {
  const [queue, count] = [await create(trial), trial.scaled(BACKLOG)];
  await send(queue, count);
  await trial.once(count, () => complete(queue.client.createReceiver(queue.name, RAW), count));
  await expectCount(queue, 0);
};

/** These rows run on the store of near-limit.ts, which has room for only one backlog. */
export const NEAR_LIMIT: Rows = {
  "Service Bus near the limit: send": async (trial) => {
    const [queue, count] = [await create(trial), trial.scaled(BACKLOG)];
    await expectCount(queue, await trial.once(count, () => send(queue, count)));
  },
  "Service Bus near the limit: receive and complete": receiveAndComplete,
};

export const SERVICE_BUS: Rows = {
  "Service Bus: send": async (trial) => {
    const [queue, count] = [await create(trial), trial.scaled(BACKLOG)];
    await expectCount(queue, await trial.sustain(count, () => send(queue, count)));
  },
  "Service Bus: receive and complete": receiveAndComplete,
  "Service Bus: sessions of 10 messages": async (trial) => {
    const [queue, sessions] = [await create(trial, { requiresSession: true }), trial.scaled(50)];
    await send(queue, sessions * 10, (index) => ({ sessionId: `${index % sessions}` }));
    const drainSession = async (): Promise<void> => {
      const receiver = await queue.client.acceptNextSession(queue.name, RAW);
      await complete(receiver, 10);
      await receiver.close();
    };
    await trial.once(sessions, () => times(sessions, drainSession));
    await expectCount(queue, 0);
  },
  "Service Bus: 50 SQL rules": withRules((id) => ({ sqlExpression: `id = ${id}` })),
  "Service Bus: 50 correlation rules": withRules((id) => ({ applicationProperties: { id } })),
  "Service Bus: flow, scheduled 100 ms ahead": async (trial) => {
    const [queue, count] = [await create(trial), trial.scaled(BACKLOG)];
    const receiver = queue.client.createReceiver(queue.name, RAW);
    await trial.sustain(count, () => Promise.all([send(queue, count, scheduledIn(100)), complete(receiver, count)]));
    await expectCount(queue, 0);
  },
  "Service Bus: schedule and cancel": async (trial) => {
    const queue = await create(trial);
    await trial.sustain(1, async () => {
      const numbers = await queue.sender.scheduleMessages({ body: BODY }, new Date(Date.now() + 86_400_000));
      await queue.sender.cancelScheduledMessages(numbers);
    });
    await expectCount(queue, 0);
  },
  "Service Bus: count 2,000 scheduled messages": ofBacklog({}, scheduledIn(86_400_000), expectCount),
  "Service Bus: peek among 2,000 scheduled messages": ofBacklog(
    {},
    scheduledIn(86_400_000),
    async ({ client, name }) => {
      const receiver = client.createReceiver(name, RAW);
      equal((await receiver.peekMessages(1)).length, 1);
      await receiver.close();
    },
  ),
  "Service Bus: count 2,000 sessions' messages": ofBacklog(
    { requiresSession: true },
    (id) => ({ sessionId: `${id}` }),
    expectCount,
  ),
};
