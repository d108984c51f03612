/**
 * The consumers' states for the backup of a running broker. JetStream does not tell which deliveries are
 * unacknowledged, but the gateway that serves a queue does. Any other consumer goes back to the first of them.
 */
import { OWN_STREAM_ROOT, rpcScope } from "@amqp/core";
import { askHeld, type Held } from "@amqp/core/nats";
import type { ConsumerInfo, StreamConfig } from "@amqp/jetstream/internal";
import { forEachConcurrently } from "@amqp/util";
import type { Job } from "./job.ts";

const QUEUES_AT_ONCE = 16;

/** A consumer with its state as nats-server stores it. */
export interface ArchivedConsumer extends Pick<ConsumerInfo, "name" | "config"> {
  readonly state: object;
}

export async function readConsumers({ api, bucket }: Job, stream: StreamConfig): Promise<readonly ArchivedConsumer[]> {
  const consumers: ArchivedConsumer[] = [];
  await forEachConcurrently(await api.durableConsumers(stream.name), QUEUES_AT_ONCE, async (info) => {
    const { name, config, delivered, ack_floor: floor, num_ack_pending: unacknowledged } = info;
    const hasHoles = unacknowledged > 0 && delivered.consumer_seq - floor.consumer_seq > unacknowledged;
    const held = hasHoles ? await askHeld(api.requests.connection.client, bucket, scopeOf(stream), info) : undefined;
    consumers.push({ name, config, state: (held && exactState(info, held)) ?? earliestState(info) });
  });
  return consumers;
}

/** The gateways of a tenant that has its own stream answer on subjects of their own. */
function scopeOf({ subjects }: StreamConfig): string {
  const [root, org = ""] = subjects[0]?.split(".") ?? [];
  return root === OWN_STREAM_ROOT ? rpcScope({ org }) : "";
}

function earliestState({ delivered, ack_floor: floor, num_ack_pending: unacknowledged }: ConsumerInfo): object {
  const { consumer_seq, stream_seq } = unacknowledged > 0 ? floor : delivered;
  return { delivered: { consumer_seq, stream_seq }, ack_floor: { consumer_seq, stream_seq } };
}

/** Undefined if the gateway knows less than JetStream, as during a takeover. */
function exactState({ delivered, ack_floor: floor }: ConsumerInfo, { upTo, sequences }: Held): object | undefined {
  if (upTo <= floor.stream_seq) return undefined;
  const held = sequences.filter((sequence) => sequence <= upTo).toSorted((one, other) => one - other);
  // The held messages count as the latest deliveries.
  const deliveries = Math.max(delivered.consumer_seq, held.length);
  const settled = deliveries - held.length;
  const timestamp = Date.now() * 1e6;
  return {
    delivered: { consumer_seq: deliveries, stream_seq: upTo },
    ack_floor: { consumer_seq: settled, stream_seq: (held[0] ?? upTo + 1) - 1 },
    pending: Object.fromEntries(held.map((each, at) => [each, { Sequence: settled + at + 1, Timestamp: timestamp }])),
  };
}
