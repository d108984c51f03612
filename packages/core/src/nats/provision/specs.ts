/** The specifications of the broker's streams. The rules that compare and apply them are in @amqp/topology. */

import type { Deployment, StreamSpec } from "@amqp/jetstream";
import { bucketSpec } from "@amqp/topology";

export interface DeploymentOptions extends Deployment {
  /** The first token of every subject of the message stream. */
  readonly root: string;
  /** If it is undefined, an existing stream keeps its number of replicas. */
  readonly replicas?: number | undefined;
  readonly maxBytes?: number | undefined;
  /** The store directory of a NATS server on this machine, whose capacity is therefore known. */
  readonly storeDir?: string | undefined;
  /** The Service Bus stream has to be usable too. */
  readonly hasServiceBus?: boolean | undefined;
  /** Set if the stream is one virtual host's own. */
  readonly tenant?: { readonly owner: Deployment; readonly tags: readonly string[] | undefined } | undefined;
}

/** The first token of every subject of the Service Bus stream. */
export const SERVICE_BUS_ROOT = "amqp-sb";

/** The first token of the subjects of a Service Bus namespace with its own stream. */
export const NAMESPACE_ROOT = "amqp-sbn";

const MESSAGES_SIZE = { share: 1 / 2 } as const;
const SERVICE_BUS_SIZE = { share: 3 / 4 } as const;
const TENANT_SIZE = { share: 1 / 16 } as const;
const REMEDY = "use another NATS account, or set AMQP_STREAM to another name if the subjects do not overlap";
/** Queues would inherit an `inactive_threshold`, and be deleted while idle. */
const NO_CONSUMER_LIMITS = { consumer_limits: {} } as const;
/** A transform would store confirmed messages under subjects that no queue reads. */
const NO_LOSS = { retention: "limits", max_age: 0, max_msgs_per_subject: -1, subject_transform: null } as const;

/** The size that a start gives a stream of the deployment in an account that requires one. */
export function requiredSizeOf(name: string, deployment: Deployment): StreamSpec["requiredSize"] {
  if (name === deployment.stream) return MESSAGES_SIZE;
  if (name === serviceBusStream(deployment.stream)) return SERVICE_BUS_SIZE;
  return name === `KV_${deployment.bucket}` ? topologySpec({ ...deployment, root: "" }).requiredSize : TENANT_SIZE;
}

export function messageSpec({ stream, bucket, root, replicas, maxBytes, tenant }: DeploymentOptions): StreamSpec {
  return {
    name: stream,
    label: `stream ${stream}`,
    subject: `${root}.>`,
    description: "AMQP 0-9-1: everything published; queues are consumers of it (HIP-1326)",
    owner: tenant?.owner ?? { stream, bucket },
    replicas,
    maxBytes,
    tags: tenant?.tags,
    requiredSize: tenant === undefined ? MESSAGES_SIZE : TENANT_SIZE,
    maxConsumers: 100_000,
    // NATS refuses to lift the limit per subject while discard_new_per_subject is set.
    protective: { discard_new_per_subject: false, ...NO_LOSS, discard: "new" },
    corrected: { max_msgs: -1, max_msg_size: -1, no_ack: false, allow_atomic: true, ...NO_CONSUMER_LIMITS },
    // Large messages cross a leaf node only by a direct get.
    defaults: { allow_direct: true },
    identifying: ["discard"],
    remedy: REMEDY,
    holds: "messages",
  };
}

export function topologySpec({ stream, bucket, replicas }: DeploymentOptions): StreamSpec {
  return { ...bucketSpec(bucket), owner: { stream, bucket }, replicas };
}

export function serviceBusStream(messageStream: string): string {
  return `${messageStream}_SB`;
}

export function serviceBusSpec(
  name: string,
  owner: Deployment | undefined,
  replicas: number | undefined,
  { root = SERVICE_BUS_ROOT, tags }: { readonly root?: string | undefined } & Pick<StreamSpec, "tags"> = {},
): StreamSpec {
  const features = {
    allow_direct: true,
    allow_msg_ttl: true,
    allow_msg_schedules: true,
    allow_atomic: true,
    allow_rollup_hdrs: true,
  };
  return {
    name,
    label: `stream ${name}`,
    subject: `${root}.>`,
    description: "AMQP: the messages of Service Bus entities",
    owner,
    replicas,
    tags,
    requiredSize: root === SERVICE_BUS_ROOT ? SERVICE_BUS_SIZE : TENANT_SIZE,
    maxConsumers: 1_000_000,
    protective: NO_LOSS,
    corrected: { ...features, no_ack: false, ...NO_CONSUMER_LIMITS },
    // The only policy that NATS allows with schedules, so the gateway itself has to keep below a size limit.
    defaults: { discard: "old" },
    identifying: ["retention", ...Object.keys(features)],
    remedy: REMEDY,
    holds: "messages",
  };
}
