/** The parts that backup and restore share. */
import type { ConsumerInfo } from "@amqp/jetstream";
import type { SnapshotApi } from "../storage/snapshots.ts";

export interface Job {
  readonly api: SnapshotApi;
  readonly folder: string;
  readonly stream: string;
  readonly bucket: string;
  readonly signal: AbortSignal;
  progress(text: string): void;
}

/** The metadata keys in which a stream records its deployment. */
export const OWNER_STREAM = "amqp-stream";
export { OWNER_BUCKET } from "@amqp/jetstream/internal";
export const POLL_INTERVAL_MS = 250;

/** Reports the progress of a transfer, and ends it when the job is aborted. */
export async function* tracked(job: Job, stream: string, chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  let bytes = 0;
  for await (const chunk of chunks) {
    job.signal.throwIfAborted();
    bytes += chunk.length;
    job.progress(`${stream}: ${Math.round(bytes / 2 ** 20)} MiB`);
    yield chunk;
  }
}

/** The names of the consumers that must exist after a restore. Others may expire. */
export function mustExist(consumers: readonly Pick<ConsumerInfo, "name" | "config">[]): readonly string[] {
  return consumers.filter(({ config }) => !config.inactive_threshold && !config.mem_storage).map(({ name }) => name);
}
