/** The stream behind the topology bucket: file storage, one revision a key, keys that can expire and leave a marker. */
import type { StreamSpec } from "@amqp/jetstream";

/**
 * How long a marker stays after an expiry or a sweep. Longer than any connection survives in silence: a watch that
 * sleeps past it is cut off by the server and replays.
 */
export const MARKER_TTL_MS: number = 60 * 60 * 1_000;

/** Returns the specification of the topology's bucket with that name. */
export function bucketSpec(name: string): StreamSpec {
  return {
    name: `KV_${name}`,
    label: `bucket ${name}`,
    subject: `$KV.${name}.>`,
    description: "AMQP: exchanges, queues and bindings",
    // Each open virtual host of each process watches it with one consumer.
    maxConsumers: 100_000,
    requiredSize: { share: 1 / 4, maxBytes: 256 * 1024 * 1024 },
    protective: { retention: "limits", discard: "new", max_age: 0, subject_transform: null },
    corrected: { max_msgs_per_subject: 1, allow_msg_ttl: true },
    defaults: { subject_delete_marker_ttl: MARKER_TTL_MS * 1_000_000, allow_rollup_hdrs: true, allow_direct: true },
    identifying: ["max_age"],
    remedy: "correct that, name another bucket, or remove it if nothing uses it",
    holds: "topology",
  };
}
