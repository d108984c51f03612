/**
 * Warns of the rollups of other NATS clients. A stream with schedules has to allow rollups, and NATS sends no advisory
 * for them. Their only trace is a header of the message that has replaced the others.
 */
import { Buffer } from "node:buffer";
import { readHeader } from "../connection/frame.ts";
import type { Log } from "../log.ts";

export const ROLLUP_HEADER = "Nats-Rollup";
const ROLLUP_LINE: Buffer = Buffer.from(`\r\n${ROLLUP_HEADER}:`);
/** A message is read many times, so this many subjects remember their latest warning. */
const MAX_SUBJECTS = 1_000;

const warned: WeakMap<Log, Map<string, number>> = new WeakMap();

/** The scope of the rollup in a header block: `sub`, `all`, or empty. */
export function rollupIn(head: Buffer | undefined): string {
  return head?.includes(ROLLUP_LINE) === true ? readHeader(head, ROLLUP_HEADER).toLowerCase() : "";
}

/** Logs the rollup once. */
export function warnOfRollup(
  log: Log,
  { subject, sequence }: { readonly subject: string; readonly sequence: number },
): void {
  const latest = warned.getOrInsertComputed(log, () => new Map());
  if (latest.get(subject) === sequence) return;
  if (latest.size === MAX_SUBJECTS) latest.clear();
  latest.set(subject, sequence);
  log.warn(
    { subject, sequence },
    "another NATS client has published with Nats-Rollup, which deletes earlier messages: remove that header from its publishes",
  );
}
