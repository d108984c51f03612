// Gateways that give each tenant a stream, for one test.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ConfirmChannel } from "amqplib";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { temporaryFolder } from "../../harness/owned.ts";

/** The settings, with a file of stream limits if `limits` is given. */
export function perVhost(limits?: object | string): Record<string, string> {
  if (limits === undefined) return { AMQP_STREAM_PER_VHOST: "1" };
  const path = join(temporaryFolder("streams"), "streams.json");
  writeFileSync(path, typeof limits === "string" ? limits : JSON.stringify(limits, undefined, 2));
  return { AMQP_STREAM_PER_VHOST: "1", AMQP_STREAMS_FILE: path };
}

/** A channel in the virtual host, which has the queue `work` then. */
export async function workIn({ port }: { readonly port: number }, vhost: string): Promise<ConfirmChannel> {
  const channel = await channelOf(await login(port, { user: "guest", password: "guest", vhost }));
  await channel.assertQueue("work");
  return channel;
}
