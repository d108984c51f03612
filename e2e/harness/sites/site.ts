// Servers, gateways and clients for one test of an environment.

import { spawnSync } from "node:child_process";
import { statfsSync } from "node:fs";
import { join } from "node:path";
import type { ConfirmChannel, ConsumeMessage } from "amqplib";
import { expect, onTestFinished, type TestContext } from "vitest";
import { channelOf, login } from "../amqplib/logins.ts";
import { mountDisk, whyNoDisk } from "../faults/power-cut.ts";
import { type BootedGateway, type BootOptions, bootGateway } from "../gateways/booted.ts";
import { type NatsServer, startNats } from "../nats/server.ts";
import { until } from "../patience.ts";
import { entityFile } from "../servicebus/entity-file.ts";

export const GUEST = { user: "guest", password: "guest" } as const;
export const MIB: number = 1024 * 1024;

export async function server(conf: string): Promise<NatsServer> {
  const started = await startNats({ conf });
  onTestFinished(() => started.stop());
  return started;
}

/** A data directory on a disk with 48 MiB free. */
export async function smallDisk({ skip }: TestContext): Promise<string> {
  const reason = await whyNoDisk();
  if (reason !== undefined) skip(reason);
  const { path } = await mountDisk();
  const { bavail, bsize } = statfsSync(path);
  expect(spawnSync("fallocate", ["-l", `${bavail * bsize - 48 * MIB}`, join(path, "../other")]).status).toBe(0);
  return path;
}

/** A configuration whose anonymous clients are in an account with these JetStream limits. */
export function account(limits: string): string {
  return `accounts { A { jetstream { ${limits} }, users: [{ user: a, password: p }] } }\nno_auth_user: a\n`;
}

/** A gateway that also serves the Service Bus queue `jobs`. */
export async function gateway(env: BootOptions["env"], options: BootOptions = {}): Promise<BootedGateway> {
  const booted = await bootGateway({
    ...options,
    env: { AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "jobs" }]), ...env },
  });
  onTestFinished(() => booted.stop());
  return booted;
}

export async function channelOn({ port }: { readonly port: number }): Promise<ConfirmChannel> {
  return await channelOf(await login(port, GUEST));
}

/** Publishes all at once; resolves to the number of positive confirms. */
export async function burst(channel: ConfirmChannel, queue: string, count: number, bytes: number): Promise<number> {
  const body = Buffer.alloc(bytes);
  const confirm = (): Promise<boolean> =>
    new Promise((resolve) => channel.sendToQueue(queue, body, { persistent: true }, (error) => resolve(!error)));
  return (await Promise.all(Array.from({ length: count }, confirm))).filter(Boolean).length;
}

/** Consumes until `count` messages have arrived. */
export async function consume(
  channel: ConfirmChannel,
  queue: string,
  count: number,
  settle: (message: ConsumeMessage) => void = (message) => channel.ack(message),
): Promise<void> {
  let received = 0;
  const { consumerTag } = await channel.consume(queue, (message) => {
    if (message === null) return;
    received++;
    settle(message);
  });
  await until(() => received >= count);
  await channel.cancel(consumerTag);
}

export function logOf({ lines }: Pick<BootedGateway, "lines">): string {
  return lines.map(({ msg }) => msg).join("\n");
}
