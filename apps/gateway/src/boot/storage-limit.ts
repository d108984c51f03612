/**
 * The storage limit on the operator's own NATS servers. The gateway cannot see their capacity, and full servers refuse
 * its lease too, which closes the connections of all consumers.
 */

import { readStorageLimit } from "@amqp/core/nats";
import { clientRequests, retryUnanswered } from "@amqp/jetstream/internal";
import type { Config, ConfigOnNats } from "../config/config.ts";
import type { NatsAddress, NatsConnections } from "../nats/nats.ts";
import type { Logger } from "../telemetry/log.ts";

type Connection = NatsConnections["publishing"];

/** Whether the settings leave it to NATS to show a limit. */
export function needsStoredLimit({ streamMaxBytes, allowsUnlimitedStorage }: Config): boolean {
  return streamMaxBytes === undefined && allowsUnlimitedStorage !== true;
}

/** See `readStorageLimit`. Waits for a cluster that is electing its leaders. */
export function readStoredLimit(
  { stream, streamReplicas: replicas, natsTimeout }: Config,
  { domain }: NatsAddress,
  connection: Connection,
  log: Logger,
): ReturnType<typeof readStorageLimit> {
  const requests = clientRequests(connection, { domain });
  return retryUnanswered(() => readStorageLimit(requests, { stream, replicas }), natsTimeout, log);
}

/** Gives the message stream's limit to the streams that cannot store one, such as that of Service Bus. */
export async function withStoredLimit(
  config: ConfigOnNats,
  connection: Connection,
  log: Logger,
): Promise<ConfigOnNats> {
  if (config.nats.storeDir !== undefined || !needsStoredLimit(config)) return config;
  const limit = await readStoredLimit(config, config.nats, connection, log);
  return typeof limit === "number" ? { ...config, streamMaxBytes: limit } : config;
}
