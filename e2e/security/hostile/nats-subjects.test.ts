// Sends malformed messages to every subscription that two working gateways have, as NATS lists them: arbitrary bytes,
// arbitrary JSON, and the gateways' own messages with one value replaced. AMQP_PROPERTY_SEED changes them.
import type { Msg, MsgHdrs } from "@nats-io/nats-core";
import { connect as connectNats } from "@nats-io/transport-node";
import * as fc from "fast-check";
import { afterAll, expect, it } from "vitest";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { freePorts } from "../../harness/free-ports.ts";
import { type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { PATIENCE, until } from "../../harness/patience.ts";
import { connect, connectionString, entityFile } from "../../harness/servicebus/namespace.ts";

const MESSAGES_PER_SUBSCRIPTION = 100;
const GUEST = { user: "guest", password: "guest" };

const json = fc.oneof(
  fc.constantFrom(null, 0, -1, 1e99, "", "hello", true, [], [null], {}),
  fc.jsonValue({ maxDepth: 2 }),
);
const garbage = fc.oneof(
  fc.constantFrom("", "hello"),
  fc.uint8Array(),
  json.map((value) => JSON.stringify(value)),
);
const headerBlocks = fc.oneof(
  fc.constantFrom(100, 404, 408, 409, 503).map((code) => `NATS/1.0 ${code} x\r\n\r\n`),
  fc
    .tuple(fc.constantFrom("Nats-Last-Consumer", "Nats-Consumer-Stalled", "Nats-Pending-Messages", "a b"), fc.string())
    .map(([name, value]) => `NATS/1.0 100\r\n${name}: ${value}\r\n\r\n`),
  fc.string({ minLength: 1 }),
);

/** Replaces one value of a JSON message, or cuts off another message. */
function damage(message: Msg, place: number, replacement: unknown): string | Uint8Array {
  try {
    let values = 0;
    JSON.parse(message.string(), () => values++);
    let left = place % values;
    return JSON.stringify(JSON.parse(message.string(), (_, value) => (left-- === 0 ? replacement : value)));
  } catch {
    return message.data.subarray(0, place % (message.data.length + 1));
  }
}

/**
 * Uses a queue, direct reply-to and a Service Bus queue of that name across both gateways, and leaves the consumers
 * open.
 */
async function work(one: Gateway, other: Gateway, name: string): Promise<void> {
  const [server, caller] = [
    await channelOf(await login(one.port, GUEST)),
    await channelOf(await login(other.port, GUEST)),
  ];
  const received: string[] = [];
  await caller.assertExchange(name, "topic");
  await caller.assertQueue(name);
  await caller.bindQueue(name, name, "#");
  await server.consume(name, (message) => {
    if (message?.properties.replyTo === undefined) return;
    server.sendToQueue(message.properties.replyTo, message.content);
    server.ack(message);
  });
  await caller.get(name);
  await caller.consume("amq.rabbitmq.reply-to", (reply) => received.push(String(reply?.content)), { noAck: true });
  caller.publish(name, "key", Buffer.from("call"), { replyTo: "amq.rabbitmq.reply-to" });
  connect(connectionString(one.port))
    .createReceiver(name)
    .subscribe({ processMessage: async ({ body }) => void received.push(body), processError: async () => undefined });
  await connect(connectionString(other.port)).createSender(name).sendMessages({ body: "entity" });
  await until(() => received.includes("call") && received.includes("entity"));
}

afterAll(releaseAll);

it("no message on a gateway's NATS subscriptions stops it", async () => {
  const [monitorPort] = await freePorts(1);
  const nats = await startNats({ conf: `http: "127.0.0.1:${monitorPort}"` });
  const sender = await connectNats({ servers: nats.url, reconnect: false });
  const genuine: Msg[] = [];
  const recording = sender.subscribe(">", { callback: (_, message) => void genuine.push(message) });
  const entities = entityFile([{ Name: "before" }, { Name: "after" }]);
  // A gateway without logins stops on purpose when a user is stored.
  const logins = { AMQP_USER: "guest:guest", AMQP_SERVICEBUS_EMULATOR_KEY: "always" };
  const env = { ...logins, NATS_URL: nats.url, AMQP_PROFILE: "rabbitmq", AMQP_SERVICEBUS_CONFIG: entities };
  const gateways = [await startGateway({ env }), await startGateway({ env })] as const;
  await work(...gateways, "before");
  await recording.drain();

  const listed = await fetch(`http://127.0.0.1:${monitorPort}/connz?subs=1`);
  const { connections } = (await listed.json()) as { connections: { subscriptions_list?: string[] }[] };
  const subjects = new Set(connections.flatMap(({ subscriptions_list: list = [] }) => list));
  for (const kind of ["amqp-sb-changed", "$trimmed", "$queues", "$inbox", "ADVISORY"])
    expect([...subjects].join()).toContain(kind);
  for (const subject of subjects) {
    const own = genuine.filter((message) => message.subject.startsWith(subject.replace(/[*>].*/, "")));
    const damaged =
      own.length === 0 ? garbage : fc.tuple(fc.constantFrom(...own), fc.nat(), json).map((each) => damage(...each));
    const messages = fc.record({
      to: fc.constantFrom(
        ...["x", "0"].map((token) => subject.replace(/[*>]/g, token)),
        ...own.map((each) => each.subject),
      ),
      payload: fc.oneof(garbage, damaged),
      reply: fc.constantFrom("", "nobody", "$JS.ACK.x", "$JS.ACK.AMQP.x.a.b.c.d.e"),
      block: fc.option(headerBlocks, { freq: 2 }),
    });
    for (const { to, payload, reply, block } of await fc.sample(messages, { numRuns: MESSAGES_PER_SUBSCRIPTION })) {
      // Cast: the client cannot encode malformed headers.
      const headers = block === null ? {} : { headers: { encode: () => Buffer.from(block) } as unknown as MsgHdrs };
      sender.publish(to, payload, { ...headers, ...(reply && { reply }) });
    }
    await sender.flush();
  }
  // These reach the gateways through the watch of the bucket.
  const keys = fc.tuple(fc.constantFrom("", "o.x."), fc.constantFrom(..."qxberuc"), fc.constantFrom(".x", ".x.y.z"));
  for (const [key, payload] of await fc.sample(fc.tuple(keys, garbage), { numRuns: MESSAGES_PER_SUBSCRIPTION }))
    await sender.request(`$KV.amqp.${key.join("")}`, payload, { timeout: PATIENCE });
  await sender.close();

  try {
    await Promise.race([work(...gateways, "after"), ...gateways.map(({ exited }) => exited)]);
  } finally {
    const lines = gateways.flatMap((gateway) => gateway.lines);
    expect(
      lines.filter(({ msg }) => /a bug|internal error: stopping|cannot serve|reader closed/.test(msg)).slice(0, 2),
    ).toEqual([]);
  }
  expect(gateways[0].lines.some(({ msg }) => msg.includes("could not be handled"))).toBe(true);
  for (const gateway of gateways) expect(await gateway.kill("SIGTERM")).toMatchObject({ code: 0 });
});
