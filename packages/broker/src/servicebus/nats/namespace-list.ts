// Finds the namespaces that have their own stream, by the subjects of the streams.
import type { NatsConnection } from "@nats-io/nats-core";
import { readAllPages } from "../../nats/api/paging.ts";
import { NAMESPACE_ROOT } from "../../nats/provision/specs.ts";
import { pathFromToken } from "../entities/addresses.ts";

interface StreamList {
  readonly total: number;
  readonly streams: readonly { readonly config: { name: string; subjects: readonly string[] } }[] | null;
  readonly error?: { readonly description: string };
}

const REQUEST_TIMEOUT_MS = 6_000;

/** Each namespace with the name of its stream and the prefix of its subjects. */
export function listNamespaceStreams(
  connection: NatsConnection,
  domain: string | undefined,
): Promise<ReadonlyMap<string, { readonly stream: string; readonly root: string }>> {
  const subject = `${domain === undefined ? "$JS" : `$JS.${domain}`}.API.STREAM.LIST`;
  return readAllPages(async (offset) => {
    const request = JSON.stringify({ offset, subject: `${NAMESPACE_ROOT}.>` });
    const reply = await connection.request(subject, request, { timeout: REQUEST_TIMEOUT_MS });
    const { streams, total, error } = reply.json<StreamList>();
    if (error !== undefined) throw new Error(error.description);
    const entries = (streams ?? []).map(({ config: { name: stream, subjects } }) => {
      const [, token = ""] = subjects[0]?.split(".") ?? [];
      return [pathFromToken(token), { stream, root: `${NAMESPACE_ROOT}.${token}` }] as const;
    });
    return { entries, total };
  });
}
