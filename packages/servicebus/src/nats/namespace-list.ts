// Finds the namespaces that have their own stream, by the subjects of the streams.

import { NAMESPACE_ROOT } from "@amqp/core/nats";
import { clientRequests, listStreams } from "@amqp/jetstream/internal";
import type { NatsConnection } from "@nats-io/nats-core";
import { pathFromToken } from "../descriptions/addresses.ts";

/** Each namespace with the name of its stream and the prefix of its subjects. */
export async function listNamespaceStreams(
  connection: NatsConnection,
  domain: string | undefined,
): Promise<ReadonlyMap<string, { readonly stream: string; readonly root: string }>> {
  const streams = await listStreams(clientRequests(connection, { domain }), `${NAMESPACE_ROOT}.>`);
  const entries = [...streams].flatMap(([stream, info]) => {
    if (info === undefined) return [];
    const [, token = ""] = info.config.subjects[0]?.split(".") ?? [];
    return [[pathFromToken(token), { stream, root: `${NAMESPACE_ROOT}.${token}` }] as const];
  });
  return new Map(entries);
}
