/** The requests that list streams and read single messages, for callers outside the path of deliveries. */
import type { StreamApi } from "@amqp/topology";
import { Code } from "./api.ts";
import { readAllPages } from "./paging.ts";

/** A page of JetStream's `STREAM.LIST`. */
export interface StreamList<Info> {
  readonly total: number;
  readonly streams: readonly Info[] | null;
  /** Streams whose servers did not answer. */
  readonly missing?: readonly string[];
}

/** A cluster waits four seconds for a stream without a leader before it answers a list. */
export const LIST_TIMEOUT_MS = 6_000;

/** Streams by name, all or those on a subject. The value is undefined for one that does not answer; nats.js would omit it. */
export function listStreams<Info extends { readonly config: { readonly name: string } }>(
  api: StreamApi,
  subject?: string,
): Promise<ReadonlyMap<string, Info | undefined>> {
  return readAllPages<Info | undefined>(async (offset) => {
    const { streams, missing = [], total } = await api<StreamList<Info>>("STREAM.LIST", { offset, subject });
    const known = (streams ?? []).map((info) => [info.config.name, info] as const);
    return { entries: [...known, ...missing.map((name) => [name, undefined] as const)], total };
  });
}

/** The names of the streams whose subjects overlap `subject`. */
export async function streamNames(api: StreamApi, subject: string): Promise<readonly string[]> {
  const names = await readAllPages(async (offset) => {
    const { streams, total } = await api<StreamList<string>>("STREAM.NAMES", { offset, subject });
    return { entries: (streams ?? []).map((name) => [name, true] as const), total };
  });
  return [...names.keys()];
}

/** The message that a query of `STREAM.MSG.GET` finds; undefined if there is none. */
export async function findMessage(
  api: StreamApi,
  stream: string,
  query: object,
): Promise<{ readonly sequence: number; readonly payload: Buffer } | undefined> {
  try {
    const { message } = await api<{ message: { seq: number; data?: string } }>(`STREAM.MSG.GET.${stream}`, query);
    return { sequence: message.seq, payload: Buffer.from(message.data ?? "", "base64") };
  } catch (error) {
    if ((error as { readonly code?: unknown }).code === Code.noMessage) return undefined;
    throw error;
  }
}
