// A refusal names its object whole, and its routing key is shown only to users who may read it.
import { type ConfirmChannel, connect } from "amqplib";
import { expect, it } from "vitest";
import { type BootedGateway, type BootOptions, bootGateway } from "../harness/gateways/booted.ts";
import { connectTo, openSender } from "../harness/rhea/links.ts";
import { httpOf, inImage } from "./logins/image.ts";

/** Provokes a refusal as the user `app`. */
type Provoke = (gateway: BootedGateway) => Promise<unknown>;

const KEY = "patient.4711";
const LONG_NAME = "x".repeat(160);

function onChannel(use: (channel: ConfirmChannel) => Promise<unknown>): Provoke {
  return async ({ port }) => {
    const connection = await connect(`amqp://app:pw@127.0.0.1:${port}`);
    await use((await connection.createConfirmChannel()).on("error", () => undefined)).catch(() => undefined);
    await connection.close();
  };
}

const publish = (exchange: string, key: string): Provoke =>
  onChannel((channel) => new Promise((resolve) => channel.publish(exchange, key, Buffer.alloc(0), {}, resolve)));
const bind = (exchange: string, key: string): Provoke => onChannel((channel) => channel.bindQueue("q", exchange, key));

/** The message is pre-settled, because a rejection that the client receives as an outcome raises no warning. */
function publishOverAmqp10(exchange: string, key: string): Provoke {
  return async ({ port }) => {
    const connection = await connectTo(port, { username: "app", password: "pw" });
    const target = `/exchanges/${exchange}/${encodeURIComponent(key)}`;
    (await openSender(connection, { target, snd_settle_mode: 1 }).catch(() => undefined))?.send({ body: "" });
  };
}

async function bootWithUsers(options: BootOptions): Promise<BootedGateway> {
  const gateway = await bootGateway(options);
  const admin = httpOf(gateway);
  await admin.ask("PUT", "users/watcher", { password: "pw", tags: "monitoring" });
  await admin.ask("PUT", "users/app", { password: "pw", tags: "management" });
  await admin.ask("PUT", "permissions/%2F/app", { configure: ".*", write: ".*", read: ".*" });
  await admin.ask("PUT", "queues/%2F/q", { durable: true });
  return gateway;
}

/** `app` may use no key on the exchange `guarded`. `reader` may read every exchange, but not the key. */
async function bootWithTopicPermissions(guarded: string): Promise<BootedGateway> {
  const gateway = await bootWithUsers(inImage(""));
  const admin = httpOf(gateway);
  await admin.ask("PUT", `exchanges/%2F/${LONG_NAME}`, { type: "topic" });
  await admin.ask("PUT", "exchanges/%2F/hash", { type: "x-consistent-hash" });
  await admin.ask("PUT", "topic-permissions/%2F/app", { exchange: guarded, write: "^$", read: "^$" });
  await admin.ask("PUT", "users/reader", { password: "pw", tags: "monitoring" });
  await admin.ask("PUT", "permissions/%2F/reader", { configure: "", write: "", read: ".*" });
  for (const exchange of ["amq.topic", "hash", LONG_NAME])
    await admin.ask("PUT", "topic-permissions/%2F/reader", { exchange, write: "", read: "^public" });
  return gateway;
}

async function expectHiddenKey(gateway: BootedGateway, provoke: Provoke, logins: readonly string[]): Promise<void> {
  const read = async (path: string, login?: string): Promise<string> =>
    JSON.stringify(await httpOf(gateway, login).get(path));
  await expect.poll(() => provoke(gateway).then(() => read("status"))).toContain("patient");
  expect(await read("overview")).toContain("patient");
  for (const login of logins)
    for (const path of ["status", "overview"]) {
      const text = await read(path, login);
      expect(text, `${login} ${path}`).not.toContain("patient");
      expect(text, `${login} ${path}`).toContain("may quote a routing key");
    }
}

it.each([
  ["a topic permission forbids", "amq.topic", publish("amq.topic", KEY)],
  ["is forbidden on an exchange with a long name", LONG_NAME, publish(LONG_NAME, KEY)],
  ["is malformed", "other", publish("amq.topic", `${KEY}\uFFFD`)],
  ["is an invalid binding key", "other", bind("hash", KEY)],
  ["is a forbidden binding key", LONG_NAME, bind(LONG_NAME, KEY)],
  ["is forbidden in AMQP 1.0", LONG_NAME, publishOverAmqp10(LONG_NAME, KEY)],
  ["is malformed in AMQP 1.0", "other", publishOverAmqp10("amq.topic", `${KEY}\uFFFD`)],
])("a monitoring user without permissions sees the refusal, but not a key that %s", async (_, guarded, provoke) => {
  await expectHiddenKey(await bootWithTopicPermissions(guarded), provoke, ["watcher:pw", "reader:pw"]);
});

it.each([
  ["routing key", publish("amq.topic", "patient 4711")],
  ["binding key", bind("amq.topic", "patient 4711")],
])("the default profile hides a %s that is no NATS subject", async (_, provoke) => {
  const options = { ...inImage(""), env: { AMQP_USER: "guest:guest", AMQP_LOGIN_DELAY: "0" } };
  await expectHiddenKey(await bootWithUsers(options), provoke, ["watcher:pw"]);
});

it("only the caller sees the key of a refused publish over HTTP", async () => {
  const gateway = await bootWithTopicPermissions(LONG_NAME);
  const publishOverHttp = async (exchange: string, key: string): Promise<string> => {
    const message = { routing_key: key, properties: {}, payload: "", payload_encoding: "string" };
    return (await httpOf(gateway, "app:pw").ask("POST", `exchanges/%2F/${exchange}/publish`, message)).body.reason;
  };
  expect(await publishOverHttp(LONG_NAME, KEY)).toContain(KEY);
  expect(await publishOverHttp("amq.topic", `${KEY}\uFFFD`)).toContain(KEY);
  // The warning about a later refusal shows that the reports are up to date.
  await expectHiddenKey(gateway, publish("amq.topic", "patient\uFFFD"), ["watcher:pw", "reader:pw"]);
});

it("a warning names a queue with a long name whole", async () => {
  const gateway = await bootGateway(inImage(""));
  const queue = "q".repeat(139);
  const connection = await connect(gateway.url);
  await (await connection.createChannel()).assertQueue(queue);
  const statusAfterRefusal = async (): Promise<string> => {
    const channel = (await connection.createChannel()).on("error", () => undefined);
    await channel.assertQueue(queue, { messageTtl: 1000 }).catch(() => undefined);
    return JSON.stringify(await httpOf(gateway).get("status"));
  };
  await expect.poll(statusAfterRefusal).toMatch(/"clients-refused".*"queue":"q/);
  expect(await statusAfterRefusal()).toContain(`"queue":"${queue}"`);
  await connection.close();
});
