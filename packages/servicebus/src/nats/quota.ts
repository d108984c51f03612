// Keeps the Service Bus stream below the size limits that an operator has set. NATS allows no `discard: new` on a
// stream with schedules, so at a limit it would drop the oldest messages, the records of entities among them.
// Each write is checked against the stream's state, and expects the last sequence of that state: so the check also
// holds when several gateways write. New messages stop at the quota; the rest is left for locks, dead letters and due
// messages.

import {
  Code,
  encodeHeaders,
  JetStreamError,
  orUnlimited,
  planStream,
  type StreamSnapshot,
  type StreamSpec,
} from "@amqp/jetstream/internal";
import type { NewMessage } from "./batches.ts";

/** An upper bound for the file store's record around a message, the headers of a batch and that of listing.ts. */
const RECORD_OVERHEAD_BYTES = 288;

/** Nothing was stored, because NATS would have dropped messages. */
export class QuotaError extends JetStreamError {
  constructor(message: string) {
    super(message, { code: Code.storageResources, timeout: false });
  }
}

/** Checks that the messages fit into the stream. @throws QuotaError */
export function requireRoom(
  spec: StreamSpec,
  present: StreamSnapshot,
  messages: readonly NewMessage[],
  { usesReserve }: { readonly usesReserve: boolean },
): void {
  const {
    hazards: [hazard],
    quota,
  } = planStream(spec, present, {});
  const { config, state } = present;
  if (hazard !== undefined) throw new QuotaError(hazard);
  if (quota === undefined) return;
  const limit = usesReserve ? { bytes: orUnlimited(config.max_bytes), messages: orUnlimited(config.max_msgs) } : quota;
  let bytes = state.bytes;
  for (const { subject, headers = {}, payload } of messages) {
    bytes += Buffer.byteLength(subject) + encodeHeaders(headers).length + payload.length + RECORD_OVERHEAD_BYTES;
  }
  if (bytes <= limit.bytes && state.messages + messages.length <= limit.messages) return;
  throw new QuotaError(`${spec.label} is full: receive messages, or raise its max_bytes and max_msgs`);
}
