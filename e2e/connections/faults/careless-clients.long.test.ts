// No client fills the gateway's memory or stalls the others: each way to be careless, with each kind of queue and
// entity in each protocol.
import { setTimeout as sleep } from "node:timers/promises";
import type { ConfirmChannel } from "amqplib";
import rhea from "rhea";
import { afterEach, expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { publish } from "../../harness/amqplib/logins.ts";
import { openChannel } from "../../harness/faults/stage.ts";
import type { Gateway } from "../../harness/gateways/gateway.ts";
import { retainedBytes, startProbed } from "../../harness/gateways/probed.ts";
import { type NatsServer, startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { connectTo } from "../../harness/rhea/links.ts";
import { connect, connectionString, entityFile, receiveOne } from "../../harness/servicebus/namespace.ts";
import {
  amqp10,
  amqp091,
  BODY,
  type Client,
  connectWithKey,
  type Links,
  MESSAGES,
  management,
  managementApi,
  type Receiving,
  rest,
} from "./clients.ts";

const MIB = 1024 * 1024;
const MAX_COST_MIB = 64;

afterEach(releaseAll);

/** A kind of queue or entity in one protocol. */
interface Kind {
  readonly name: string;
  open(gateway: Gateway, channel: ConfirmChannel): Promise<Client>;
  /** By default all of them. */
  readonly habits?: RegExp | undefined;
  /** Its unacknowledged messages count towards the documented budget. */
  readonly hasBudget?: boolean;
}

const QUEUES: Readonly<Record<string, object>> = {
  classic: {},
  transient: { durable: false },
  quorum: { arguments: { "x-queue-type": "quorum" } },
  priority: { maxPriority: 3 },
  limited: { maxLength: 1_000, overflow: "reject-publish" },
  stream: { arguments: { "x-queue-type": "stream" } },
};

function queueKinds(name: string, options: object, exchange = "", habits?: RegExp): readonly Kind[] {
  const declare = async (channel: ConfirmChannel): Promise<void> => {
    await channel.assertQueue("q", options);
    if (exchange === "") return;
    await channel.assertExchange(exchange, "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
    await channel.bindQueue("q", exchange, "");
  };
  const filter =
    name === "stream"
      ? { "rabbitmq:stream-offset-spec": described("rabbitmq:stream-offset-spec", "first") }
      : undefined;
  const links: Links = {
    target: exchange === "" ? "/queues/q" : `/exchanges/${exchange}/q`,
    source: { address: "/queues/q", filter },
    fields: () => (exchange === "" ? {} : { message_annotations: { "x-delay": 1_000 } }),
  };
  const clients: Record<string, (gateway: Gateway) => Promise<Client>> = {
    "AMQP 0-9-1": (gateway) =>
      amqp091(
        gateway,
        exchange,
        exchange === "" ? undefined : { "x-delay": 1_000 },
        filter && { "x-stream-offset": "first" },
      ),
    "AMQP 1.0": async ({ port }) => await amqp10(await connectTo(port), links),
    HTTP: async (gateway) => managementApi(gateway),
  };
  return Object.entries(clients)
    .filter(([protocol]) => protocol !== "HTTP" || exchange === "")
    .map(([protocol, open]) => ({
      name: `${protocol}, ${name} queue`,
      open: (gateway, channel) => declare(channel).then(() => open(gateway)),
      // A stream queue has no consumer without acknowledgements in AMQP 0-9-1.
      habits:
        protocol === "HTTP" ? SENDING : name === "stream" && protocol === "AMQP 0-9-1" ? /^(?!.*settled)/ : habits,
      hasBudget: true,
    }));
}

function described(descriptor: string, value: string): unknown {
  return rhea.types.wrap_described(value, descriptor);
}

const SENDING = /floods|refused/;
const RECEIVING = /floods|never/;

function entityKind(name: string, links: Links, habits?: RegExp): Kind {
  return {
    name: `Service Bus, ${name}`,
    habits,
    open: async (gateway) => await amqp10(await connectWithKey(gateway, name.startsWith("JMS")), links),
  };
}

const scheduled = () => ({ message_annotations: { "x-opt-scheduled-enqueue-time": new Date(Date.now() + 3_600_000) } });
const selector = { "jms-selector": described("apache.org:selector-filter:string", "missing IS NULL") };

const KINDS: readonly Kind[] = [
  ...Object.entries(QUEUES).flatMap(([name, options]) => queueKinds(name, options)),
  ...queueKinds("delayed", {}, "later", SENDING),
  entityKind("queue", { target: "queue", source: { address: "queue" } }),
  entityKind("sessions", {
    target: "sessions",
    source: { address: "sessions", filter: { "com.microsoft:session-filter": "a" } },
    fields: () => ({ group_id: "a" }),
  }),
  entityKind("subscription", { target: "topic", source: { address: "topic/Subscriptions/a" } }),
  entityKind(
    "JMS selector",
    { target: "queue", source: { address: "queue", filter: selector, capabilities: ["queue"] } },
    RECEIVING,
  ),
  entityKind("JMS browser", { target: "queue", source: { address: "queue", distribution_mode: "copy" } }, RECEIVING),
  entityKind("dead letters", { target: "expiring", source: { address: "expiring/$DeadLetterQueue" } }, RECEIVING),
  entityKind("duplicate detection", { target: "unique", fields: (index) => ({ message_id: `${index}` }) }, SENDING),
  entityKind("forwarding", { target: "forwarding" }, SENDING),
  entityKind("schedule", { target: "queue", fields: scheduled }, SENDING),
  {
    name: "Service Bus, $management",
    habits: /^(?!.*settled)/,
    open: async (gateway) => await management(await connectWithKey(gateway), "queue"),
  },
  ...["queue", "topic"].map((entity) => ({
    name: `Service Bus REST, ${entity}`,
    habits: SENDING,
    open: async (gateway: Gateway) => rest(gateway, entity),
  })),
];

const ENTITIES: Parameters<typeof entityFile> = [
  [
    { Name: "bystander" },
    { Name: "queue" },
    { Name: "sessions", Properties: { RequiresSession: true } },
    { Name: "unique", Properties: { RequiresDuplicateDetection: true } },
    { Name: "forwarding", Properties: { ForwardTo: "queue" } },
    { Name: "expiring", Properties: { DefaultMessageTimeToLive: "PT1S", DeadLetteringOnMessageExpiration: true } },
  ],
  [{ Name: "topic", Subscriptions: [{ Name: "a" }, { Name: "b" }] }],
];

interface Scene {
  readonly client: Client;
  readonly gateway: Gateway;
  readonly nats: NatsServer;
  readonly kind: Kind;
}

/** The most that the gateway retains until that has stopped growing. */
async function peakBytes(gateway: Gateway): Promise<number> {
  let peak = 0;
  for (let level = 0; level < 2;) {
    await sleep(500);
    const bytes = await retainedBytes(gateway);
    level = bytes > peak + MIB ? 0 : level + 1;
    peak = Math.max(peak, bytes);
  }
  return peak;
}

function receiving(options: Receiving): (scene: Scene) => Promise<number> {
  return async ({ client, gateway, kind }) => {
    const received = (await client.receive?.(options)) ?? expect.fail("it cannot receive");
    // The earlier habits have taken some messages.
    if (options.reads && !kind.name.endsWith("$management")) await expect.poll(received).toBeGreaterThan(MESSAGES / 2);
    const peak = await peakBytes(gateway);
    return peak - (kind.hasBudget === true ? received() * BODY.length : 0);
  };
}

/** A receiver makes the gateway dead-letter the messages that have expired. */
async function expireAll({ port }: Gateway): Promise<void> {
  await sleep(1_100);
  await connect(connectionString(port)).createReceiver("expiring").receiveMessages(1, { maxWaitTimeInMs: 3_000 });
}

/** Each resolves to the bytes that the gateway retains, beyond those of the budget. The first one fills the queue. */
const HABITS: Readonly<Record<string, (scene: Scene) => Promise<number>>> = {
  "floods while NATS is paused": async ({ client, gateway, nats, kind }) => {
    nats.freeze();
    const flooding = client.flood();
    const peak = await peakBytes(gateway).finally(() => nats.thaw());
    // The management API refuses requests during an outage.
    if ((await flooding) < MESSAGES) await expect.poll(() => client.flood()).toBe(MESSAGES);
    if (kind.name.endsWith("dead letters")) await expireAll(gateway);
    return peak;
  },
  "never reads": receiving({ reads: false, isSettled: false }),
  "never reads settled deliveries": receiving({ reads: false, isSettled: true }),
  "never settles": receiving({ reads: true, isSettled: false }),
  "is refused in a loop": async ({ client, gateway }) => {
    await client.beRefused();
    return await retainedBytes(gateway);
  },
};

async function expectOthersServed(gateway: Gateway): Promise<void> {
  const channel = await openChannel(gateway.url);
  await channel.assertQueue("other");
  await publish(channel, "", "other", "served");
  expect(await drain(channel, "other")).toEqual(["served"]);
  const sdk = connect(connectionString(gateway.port));
  await sdk.createSender("bystander").sendMessages({ body: "served" });
  const receiver = sdk.createReceiver("bystander", { receiveMode: "receiveAndDelete" });
  expect(await receiveOne(receiver)).toMatchObject({ body: "served" });
  await sdk.close();
}

for (const kind of KINDS)
  it(`a careless client costs little and stalls nobody: ${kind.name}`, async () => {
    const nats = await startNats();
    const gateway = await startProbed({
      args: ["--profile", "rabbitmq", "--management-port", "0"],
      env: { NATS_URL: nats.url, AMQP_SERVICEBUS_CONFIG: entityFile(...ENTITIES), LOG_LEVEL: "info" },
    });
    await expectOthersServed(gateway);
    const before = await retainedBytes(gateway);
    for (const [habit, run] of Object.entries(HABITS)) {
      if (kind.habits?.test(habit) === false) continue;
      const client = await kind.open(gateway, await openChannel(gateway.url));
      const costMiB = ((await run({ client, gateway, nats, kind })) - before) / MIB;
      console.log(`${kind.name}: ${habit}: ${Math.round(costMiB)} MiB`);
      expect.soft(costMiB, habit).toBeLessThan(MAX_COST_MIB);
      await expectOthersServed(gateway);
      client.leave();
    }
    await gateway.kill("SIGKILL");
  });
