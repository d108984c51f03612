// The scenarios whose size is a number of queues, bindings, links or locks.
import { rejects } from "node:assert";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import rhea, { type Connection, type Delivery, type EventContext } from "rhea";
import { tokenFor } from "../../e2e/harness/servicebus/entity-file.ts";
import { type Stage, waitUntil } from "./stage.ts";

export const ENTITY = "entity";
/** Long enough for every queue to get an owner and to read its head. */
const WATCH_MS = 8_000;
/** The longest pause between two health checks, and some. */
const HEALTH_CHECK_MS = 65_000;
const SPREAD_MESSAGES = 1_000;

function openConnection({ port }: Stage, sessionSize: number = 2_048): Connection {
  const login = { host: "127.0.0.1", port, username: "guest", password: "guest", reconnect: false };
  return rhea.connect({ ...login, session_buffer_size: sessionSize }).on("disconnected", () => undefined);
}

async function closeConnection(connection: Connection): Promise<void> {
  connection.close();
  await once(connection, "connection_close");
}

async function importQueues(stage: Stage, count: number): Promise<readonly string[]> {
  const names = Array.from({ length: count }, (_, index) => `device-${index}`);
  await stage.http("POST", "/api/definitions", {
    queues: names.map((name) => ({ name, durable: true })),
    bindings: names.map((destination) => ({ source: "amq.fanout", destination })),
  });
  return names;
}

export async function queues(stage: Stage, count: number): Promise<void> {
  const names = await stage.row("import queues and their bindings", () => importQueues(stage, count));
  const publisher = await (await stage.connect()).createConfirmChannel();
  publisher.publish("amq.fanout", "", Buffer.alloc(64));
  let received = 0;
  const links = openConnection(stage, count + 1).on("message", () => received++);
  await stage.row("AMQP 1.0: attach a link to each queue", async () => {
    for (const name of names) links.open_receiver({ source: `/queues/${name}`, autoaccept: false });
    await waitUntil(() => received >= count);
  });
  await stage.row("list queues, bindings and consumers", async () => {
    for (const list of ["queues", "bindings", "consumers", "definitions"]) await stage.http("GET", `/api/${list}`);
  });
  await stage.row("scrape each queue's metrics", () => stage.http("GET", "/metrics/per-object"));
  await stage.row("AMQP 1.0: close the connection of those links", () => closeConnection(links));
  const worker = await stage.connect();
  const channel = await worker.createChannel();
  for (const name of names) await channel.consume(name, () => received++);
  await waitUntil(() => received >= 2 * count);
  await stage.row("close a connection that consumes each queue", () => worker.close());
  await stage.row("a policy makes each queue lose a dead letter", async () => {
    const definition = { "max-length": 0, "dead-letter-exchange": "", "dead-letter-routing-key": "device.dead" };
    await stage.http("PUT", "/api/policies/%2F/devices", { pattern: "^device", definition });
    await waitUntil(async () => (await publisher.checkQueue(names.at(-1) ?? "")).messageCount === 0);
  });
  await stage.row("a health check", () => stage.http("GET", "/api/status"));
}

/** Each queue has less than one slice of deliveries. */
export async function spread(stage: Stage, count: number): Promise<void> {
  const names = await importQueues(stage, count);
  const channel = await (await stage.connect()).createConfirmChannel();
  let received = 0;
  for (const name of names) await channel.consume(name, () => received++);
  await stage.row(`deliver ${SPREAD_MESSAGES} messages from each queue`, async () => {
    for (let sent = 0; sent < SPREAD_MESSAGES; sent++) channel.publish("amq.fanout", "", Buffer.alloc(64));
    await waitUntil(() => received >= count * SPREAD_MESSAGES);
  });
  await stage.row("multiple ack of all those", async () => {
    channel.ackAll();
    await channel.close();
  });
}

export async function bindings(stage: Stage, count: number): Promise<void> {
  const keys = Array.from({ length: count }, (_, index) => `device.${index}.*`);
  await stage.row("import the bindings of one queue", () =>
    stage.http("POST", "/api/definitions", {
      queues: [{ name: "all", durable: true }],
      bindings: keys.map((key) => ({ source: "amq.topic", destination: "all", routing_key: key })),
    }),
  );
  await stage.row("delete that queue", () => stage.http("DELETE", "/api/queues/%2F/all"));
}

/**
 * Each queue has its own dead-letter key, and its own pattern for that key. The row lasts for at least one health
 * check.
 */
export async function deadLetterKeys(stage: Stage, count: number): Promise<void> {
  const keys = Array.from({ length: count }, (_, index) => `dead.orders.tenant-${index}`);
  await stage.http("POST", "/api/definitions", {
    exchanges: [{ name: "dlx", type: "topic", durable: true }],
    queues: keys.map((key) => ({
      name: key,
      durable: true,
      arguments: { "x-dead-letter-exchange": "dlx", "x-dead-letter-routing-key": key },
    })),
    bindings: keys.map((key) => ({ source: "dlx", destination: key, routing_key: `${key}.#` })),
  });
  await stage.row("health check of queues with dead-letter patterns", () => sleep(HEALTH_CHECK_MS));
}

/** The last binding is refused, so the row measures the parsing and planning of a huge file. */
export async function definitions(stage: Stage, count: number): Promise<void> {
  const all = Array.from({ length: count }, (_, index) => ({
    source: index === count - 1 ? "missing" : "amq.direct",
    destination: "q",
    routing_key: `${index}`,
  }));
  const file = { queues: [{ name: "q" }], bindings: all };
  await stage.row("check the bindings of a definitions file", () =>
    rejects(stage.http("POST", "/api/definitions", file), /no exchange missing/),
  );
}

async function putToken(connection: Connection, port: number): Promise<void> {
  const { audience: name, token: body } = tokenFor(port);
  let status: unknown;
  connection.open_receiver("$cbs").on("message", ({ message }: EventContext) => {
    status = message?.application_properties?.["status-code"];
  });
  const sender = connection.open_sender("$cbs");
  await once(sender, "sendable");
  const application_properties = { operation: "put-token", type: "servicebus.windows.net:sastoken", name };
  sender.send({ body, application_properties });
  await waitUntil(() => status === 202);
}

export async function servicebus(stage: Stage, count: number): Promise<void> {
  const deliveries: Delivery[] = [];
  let settled = 0;
  const connection = openConnection(stage, 2 * count);
  await putToken(connection, stage.port);
  const sender = connection.open_sender(ENTITY);
  for (let sent = 0; sent < count; sent++) {
    if (!sender.sendable()) await once(sender, "sendable");
    sender.send({ message_id: `${sent}`, body: "x" });
  }
  await stage.row("Service Bus: lock messages", async () => {
    const receiver = connection.open_receiver({
      source: ENTITY,
      credit_window: 0,
      autoaccept: false,
      rcv_settle_mode: 1,
    });
    receiver.on("message", ({ delivery }: EventContext) => deliveries.push(delivery as Delivery));
    receiver.on("settled", () => settled++).add_credit(count);
    await waitUntil(() => deliveries.length >= count);
  });
  const third = Math.floor(count / 3);
  const settleThird = async (settle: (delivery: Delivery) => void): Promise<void> => {
    for (const delivery of deliveries.splice(0, third)) settle(delivery);
    await waitUntil(() => settled + deliveries.length >= count);
  };
  await stage.row("Service Bus: abandon a third", () => settleThird((delivery) => delivery.modified()));
  await stage.row("Service Bus: complete a third", () => settleThird((delivery) => delivery.accept()));
  await stage.row("Service Bus: close the connection with the rest", () => closeConnection(connection));
  const next = openConnection(stage, 2 * count);
  await putToken(next, stage.port);
  await stage.row("Service Bus: their locks expire", async () => {
    let received = 0;
    next.open_receiver({ source: ENTITY, snd_settle_mode: 1 }).on("message", () => received++);
    await waitUntil(() => received >= count - third);
  });
}

export async function broadcast(stage: Stage, count: number): Promise<void> {
  await importQueues(stage, count);
  const publisher = await (await stage.connect()).createConfirmChannel();
  await stage.row("one expiring message of 1 MiB for idle queues", async () => {
    publisher.publish("amq.fanout", "", Buffer.alloc(1024 * 1024, "x"), { expiration: 3_600_000 });
    await sleep(WATCH_MS);
  });
}
