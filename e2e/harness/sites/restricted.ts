// A nats-server for one test, with gateways that have exactly the permissions of docs/operators/deployment.md, and its
// operator.
import { readFileSync } from "node:fs";
import type { StreamConfig } from "@nats-io/jetstream";
import type { ConfirmChannel } from "amqplib";
import { expect, onTestFinished } from "vitest";
import { channelOf, login, publish } from "../amqplib/logins.ts";
import { type BootedGateway, bootGateway, refusalToBoot } from "../gateways/booted.ts";
import { type NatsClient, openNats } from "../nats/client.ts";
import { startNats } from "../nats/server.ts";

type Env = Readonly<Record<string, string>>;

export interface Site {
  readonly natsClient: NatsClient;
  readonly env: Env;
  boot(env?: Env): Promise<BootedGateway>;
  refusal(env: Env): Promise<string>;
  /** The configurations of all streams. */
  configs(): Promise<StreamConfig[]>;
  /** Removes the owner from all streams, as earlier releases left them. */
  disown(): Promise<void>;
}

/** @param limits of the account's JetStream */
export async function openSite(limits: string = "enabled"): Promise<Site> {
  const manual = readFileSync(new URL("../../../docs/operators/deployment.md", import.meta.url), "utf8");
  const [documented = ""] = /^permissions \{.*?^\}/ms.exec(manual) ?? [];
  expect(documented).toContain('"$KV.amqp.>"');
  const permissions = documented
    .replace('"$KV.amqp.>"', '"$KV.amqp.>", "$KV.staging.>", "amqp-sb.>", "amqp-sb-changed"')
    .replace("subscribe: [", 'subscribe: ["amqp-sb-changed", ');
  const users = `{ user: operator, password: p }, { user: gateway, password: p, ${permissions} }`;
  const server = await startNats({
    conf: `accounts { A { jetstream: ${limits}, users: [${users}] } }\nno_auth_user: operator`,
  });
  const natsClient = await openNats(server.url);
  const env = { NATS_URL: server.url, NATS_USER: "gateway", NATS_PASSWORD: "p" };
  const gateways: BootedGateway[] = [];
  onTestFinished(async () => {
    await Promise.all(gateways.map((gateway) => gateway.stop()));
    await natsClient.close();
    await server.stop();
  });
  const configs = async (): Promise<StreamConfig[]> =>
    (await natsClient.manager.streams.list().next()).map(({ config }) => config);
  return {
    natsClient,
    env,
    configs,
    boot: async (more) => {
      const gateway = await bootGateway({ env: { ...env, ...more } });
      gateways.push(gateway);
      return gateway;
    },
    refusal: (more) => refusalToBoot({ env: { ...env, ...more } }),
    disown: async () => {
      for (const { name } of await configs())
        await natsClient.manager.streams.update(name, { metadata: { team: "shop" } });
    },
  };
}

/** A channel on which the queue `orders` is declared and has received these messages. */
export async function orders(
  { port }: BootedGateway,
  texts: readonly string[] = [],
  vhost: string = "/",
): Promise<ConfirmChannel> {
  const channel = await channelOf(await login(port, { user: "guest", password: "guest", vhost }));
  await channel.assertQueue("orders");
  for (const text of texts) await publish(channel, "", "orders", text);
  return channel;
}

export async function untilLogged({ lines }: BootedGateway, pattern: RegExp): Promise<void> {
  await expect.poll(() => lines.map(({ msg }) => msg).join("\n")).toMatch(pattern);
}
