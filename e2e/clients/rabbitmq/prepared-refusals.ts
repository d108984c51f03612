// The refusals that need a user, a limit, a token or another protocol. Each attempt resolves to the broker's answer.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { RefusalName } from "@amqp/broker";
import type { ChannelModel } from "amqplib";
import { expect } from "vitest";
import { now, type Signing, token } from "../../../packages/protocols/test/auth/issuer.ts";
import { channelOf, closing, login } from "../../harness/amqplib/logins.ts";
import type { Http } from "../../harness/gateways/http.ts";
import { until } from "../../harness/patience.ts";
import { connectTo, openSender } from "../../harness/rhea/links.ts";

export interface Broker {
  readonly port: number;
  readonly http: Http;
  /** Signs the tokens of the resource server `amqp`. */
  readonly key: Signing;
}

/** A virtual host and its user, which both have this name. */
interface Tenant extends Broker {
  readonly name: string;
  put(path: string, body: object): Promise<void>;
  connect(): Promise<ChannelModel>;
}

export async function newTenant(broker: Broker, name: string): Promise<Tenant> {
  const put = async (path: string, body: object): Promise<void> =>
    expect(
      (await broker.http.ask("PUT", path, body, { "content-type": "application/json" })).status,
      path,
    ).toBeLessThan(300);
  await put(`vhosts/${name}`, {});
  await put(`users/${name}`, { password: "secret", tags: "" });
  await put(`permissions/${name}/${name}`, { configure: "^own", write: ".*", read: ".*" });
  return { ...broker, name, put, connect: () => login(broker.port, { user: name, password: "secret", vhost: name }) };
}

async function withToken({ port, key }: Tenant, seconds: number): Promise<ChannelModel> {
  return await login(port, { password: await token(key, { scope: "amqp.configure:*/*", exp: now() + seconds }) });
}

async function connectAbove(limits: string, { name, put, connect }: Tenant): Promise<unknown> {
  await (await connect()).close();
  await put(`${limits}/${name}/max-connections`, { value: 0 });
  return await connect();
}

/** amqplib does not report the code of a refused `connection.open`. */
const NOT_OPENED = /Expected ConnectionOpenOk; got <ConnectionClose/;

type Answers = RegExp | readonly [rabbitMq: RegExp, gateway: RegExp];

/** An attempt may also reject with its answer. */
export const PREPARED: readonly (readonly [RefusalName, Answers, (tenant: Tenant) => Promise<unknown>])[] = [
  ["too-many-connections", NOT_OPENED, (tenant) => connectAbove("vhost-limits", tenant)],
  ["too-many-of-user", NOT_OPENED, (tenant) => connectAbove("user-limits", tenant)],
  ["vhost-refused", NOT_OPENED, ({ port, name }) => login(port, { user: name, password: "secret" })],
  [
    "not-permitted",
    /403.*configure access/,
    async ({ connect }) => (await channelOf(await connect())).assertQueue("other"),
  ],
  [
    "too-many-channels",
    /530.*maximum allowed user limit/,
    async ({ name, put, connect }) => {
      await put(`user-limits/${name}/max-channels`, { value: 0 });
      const connection = await connect();
      connection.createChannel().catch(() => undefined);
      return await closing(connection);
    },
  ],
  [
    "queue-limit",
    /406.*queue limit/,
    async ({ name, put, connect }) => {
      await put(`vhost-limits/${name}/max-queues`, { value: 0 });
      return await (await channelOf(await connect())).assertQueue("own");
    },
  ],
  [
    "ack-timeout",
    /406.*timed out/,
    async ({ connect }) => {
      const channel = await channelOf(await connect());
      const failed = once(channel, "error");
      await channel.assertQueue("own", { arguments: { "x-consumer-timeout": 1_000 } });
      await channel.consume("own", () => undefined);
      channel.sendToQueue("own", Buffer.from("held"));
      return await failed;
    },
  ],
  [
    "queue-full",
    /^400$/,
    async ({ name, put, http }) => {
      await put(`queues/%2F/${name}`, {
        durable: true,
        arguments: { "x-max-length": 0, "x-overflow": "reject-publish" },
      });
      const message = { routing_key: name, properties: {}, payload: "m", payload_encoding: "string" };
      return (await http.ask("POST", "exchanges/%2F/amq.default/publish", message)).status;
    },
  ],
  [
    "invalid-setting",
    /^400$/,
    async ({ http }) =>
      (await http.ask("PUT", "policies/%2F/wrong", { pattern: "^none$", definition: { "max-length": -1 } })).status,
  ],
  [
    "forced",
    /320/,
    async ({ name, http, connect }) => {
      const closed = closing(await connect());
      await until(async () => (await http.get(`connections/username/${name}`)).length > 0);
      await http.ask("DELETE", `connections/username/${name}`);
      return await closed;
    },
  ],
  [
    "secret-refused",
    [/^accepted$/, /530.*New secret was refused/],
    async (tenant) => {
      const connection = await withToken(tenant, 600);
      const renewal = Buffer.from(await token(tenant.key, { exp: now() - 60 }));
      const closed = closing(connection);
      return await Promise.race([
        closed,
        connection.updateSecret(renewal, "renewal").then(
          () => "accepted",
          () => closed,
        ),
      ]);
    },
  ],
  [
    "login-expired",
    [/403.*expired/, /320.*expired/],
    async (tenant) => {
      const connection = await withToken(tenant, 10);
      const [closed, channel] = [closing(connection), await channelOf(connection)];
      await sleep(11_000);
      return await Promise.race([closed, (async () => channel.assertQueue("late"))()]);
    },
  ],
  [
    "link-error",
    [/^accepted$/, /^refused$/],
    async ({ port }) => {
      const connection = await connectTo(port);
      const sender = await openSender(connection, "/exchanges/amq.fanout");
      sender.send({ body: "m" }, Buffer.alloc(37));
      return await Promise.race([
        once(sender, "sender_close").then(() => "refused"),
        once(sender, "settled").then(() => "accepted"),
      ]);
    },
  ],
];
