/** Reports the streams that store nothing since a write error. */

import { readStorage, readWriteErrors, type StoredStream } from "@amqp/core/nats";
import { clientRequests, type Deployment, type NatsConnections } from "@amqp/jetstream/internal";
import { type Trouble, trouble } from "./troubles.ts";

/** `errors` has NATS's error for each affected stream, by name. */
export function ofWriteErrors(
  streams: readonly StoredStream[],
  errors: ReadonlyMap<string, string> | undefined,
): readonly Trouble[] {
  return streams.flatMap(({ name: stream, replicas: [leader] }) => {
    const error = errors?.get(stream);
    if (error === undefined) return [];
    const text = `stream ${stream} stores nothing since a write error on the NATS server ${leader?.server} (${error})`;
    return trouble("stream-unwritable", text, { stream });
  });
}

/** Finds them without a broker, which cannot be opened while the bucket stores nothing. */
export async function findWriteErrors(
  { publishing }: NatsConnections,
  deployment: Deployment,
  domain: string | undefined,
): Promise<readonly Trouble[]> {
  const streams = await readStorage(publishing, deployment, { domain });
  return ofWriteErrors(streams, await readWriteErrors(clientRequests(publishing, { domain }), streams));
}
