// A gateway with its management API and a native NATS client, for the tests of outlets and inlets.
import type { JsMsg } from "@nats-io/jetstream";
import { expect } from "vitest";
import { channelOf, type Login, login } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { type NatsClient, openNats } from "../../harness/nats/client.ts";
import { ownStop } from "../../harness/owned.ts";

export const PROFILES = ["hip", "rabbitmq"] as const;
export type Profile = (typeof PROFILES)[number];
export type Site = Awaited<ReturnType<typeof openSite>>;

const GUEST = { user: "guest", password: "guest" };

/** `admin` is the login of the API, of AMQP clients by default, and with `AMQP_AUTH=nats` of the NATS client. */
export async function openSite(profile: Profile, env: Readonly<Record<string, string>> = {}, admin = GUEST) {
  const gateway = await bootGateway({ env: { AMQP_PROFILE: profile, ...env }, args: ["--management-port", "0"] });
  const natsLogin = env.AMQP_AUTH === "nats" ? { user: admin.user, pass: admin.password } : undefined;
  const nats = await openNats(env.NATS_URL ?? gateway.natsUrl, natsLogin);
  ownStop(() => nats.close());
  const http = new Http(managementUrl(gateway), `${admin.user}:${admin.password}`);
  return {
    gateway,
    nats,
    http,
    open: async (as: Partial<Login> = {}) => await channelOf(await login(gateway.port, { ...admin, ...as })),
    setOutlet: async (name: string, value: object, vhost = "%2F") => {
      const { status, body } = await http.ask("PUT", `outlets/${vhost}/${name}`, value);
      expect({ status, body }).toEqual({ status: 201, body: undefined });
    },
  };
}

/** Takes and acknowledges all messages that a consumer has now. */
export async function takeMessages(nats: NatsClient, name: string, stream = nats.streamName): Promise<JsMsg[]> {
  const consumer = await nats.stream.consumers.get(stream, name);
  const taken: JsMsg[] = [];
  for (let { num_pending: left } = await consumer.info(); left > 0; left = taken.at(-1)?.info.pending ?? 0)
    for await (const message of await consumer.fetch({ max_messages: Math.min(left, 500) })) {
      taken.push(message);
      message.ack();
    }
  return taken;
}

export async function take(nats: NatsClient, name: string, stream?: string): Promise<string[]> {
  return (await takeMessages(nats, name, stream)).map((message) => message.string());
}

export const numbered = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${prefix} ${index}`);
