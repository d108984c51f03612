/**
 * The names, subjects and settings of side streams. They share the owner, replicas and placement of their message
 * stream.
 */

import { type AccountLimits, ownerOf, type StreamSettings, type StreamSpec } from "@amqp/jetstream";
import { fittedName } from "@amqp/jetstream/util";
import type { Queue } from "@amqp/topology";
import { toName } from "@amqp/translator";

const NANOSECONDS_PER_MS = 1_000_000;
/** A publish is repeated only within this window. NATS requires one within `max_age`. */
const DUPLICATE_WINDOW_MS = 120_000;
/** A virtual host's share of a stream's name. Stored names depend on it. */
const MAX_TENANT_CHARS = 129;

export interface SideAddress {
  readonly name: string;
  /** The subject filter of the stream. */
  readonly subject: string;
}

/** `@<tenant>`, or empty. No name contains an `@`, so the streams of two virtual hosts never have the same name. */
function tenantOf(root: string): string {
  const [, tenant] = root.split(".");
  return tenant === undefined ? "" : `@${tenant.replace(/^@/, "")}`;
}

/** The prefixes of the names and subjects of a virtual host's stream queues. */
export function queuePrefixes(stream: string, root: string): SideAddress {
  return {
    name: `${stream}_Q${fittedName(tenantOf(root), MAX_TENANT_CHARS)}_`,
    subject: `amqp-q.${tenantOf(root) || "_"}.`,
  };
}

/** Both contain the id, so that a late deletion or publish cannot reach a queue that was declared again. */
export function queueAddress(stream: string, root: string, { name, id }: Pick<Queue, "name" | "id">): SideAddress {
  const prefixes = queuePrefixes(stream, root);
  return { name: prefixes.name + id, subject: `${prefixes.subject}${name}.${id}` };
}

/** The inverse of {@link queueAddress}. `vhost` is undefined for the account's own. */
export function queueOfSubject(
  subject: string,
): { readonly vhost: string | undefined; readonly name: string } | undefined {
  const [, tenant, word] = /^amqp-q\.(?:_|@([^.]+))\.([^.]+)\.\d+$/.exec(subject) ?? [];
  return word === undefined ? undefined : { vhost: tenant && toName(tenant), name: toName(word) };
}

/** The id of the queue, if NATS gave this answer to an update of its stream. */
export function updatedQueueId(answer: string): number | undefined {
  const [subject] = (JSON.parse(answer) as { config?: { subjects?: string[] } }).config?.subjects ?? [];
  return subject === undefined ? undefined : Number(subject.split(".").at(-1));
}

export function delayAddress(stream: string, root: string): SideAddress & { readonly prefix: string } {
  const prefix = `amqp-d.${tenantOf(root) || "_"}.`;
  return { name: `${stream}_DELAY${fittedName(tenantOf(root), MAX_TENANT_CHARS)}`, subject: `${prefix}>`, prefix };
}

/** `parent` is the configuration of the message stream. */
function sideSpec({ name, subject }: SideAddress, parent: StreamSettings, description: string): StreamSpec {
  const { placement } = parent;
  return {
    name,
    label: `stream ${name}`,
    subject,
    description,
    owner: ownerOf(parent),
    replicas: parent.num_replicas,
    requiredSize: { share: 1 / 16 },
    maxConsumers: 100_000,
    // With `discard: old`, the gateway has to keep below a size limit that the account requires.
    protective: {
      retention: "limits",
      discard: "old",
      max_msgs: -1,
      max_msgs_per_subject: -1,
      subject_transform: null,
    },
    corrected: { max_msg_size: -1, no_ack: false, allow_atomic: true, consumer_limits: {} },
    defaults: { allow_direct: true, ...(placement !== undefined && { placement }) },
    identifying: ["description"],
    remedy: "delete that stream, or use another NATS account",
    holds: "messages",
  };
}

/**
 * Retention is not protective: only the topology leader sets it, so that a gateway with an older policy cannot shorten
 * it.
 */
export function queueSpec(
  address: SideAddress,
  parent: StreamSettings,
  { policy = {} }: Pick<Queue, "policy">,
  account: AccountLimits = {},
): StreamSpec {
  const spec = sideSpec(address, parent, "AMQP: the messages of a stream queue");
  const { limits } = account.tiers?.[`R${spec.replicas}`] ?? account;
  const maxBytes = policy.retainedBytes ?? (limits?.max_bytes_required === true ? undefined : -1);
  const corrected = {
    ...spec.corrected,
    max_age: (policy.retainedMs ?? 0) * NANOSECONDS_PER_MS,
    // The server has given the message stream the longest window that it allows.
    duplicate_window: Math.min(
      Number(parent.duplicate_window) || Number.POSITIVE_INFINITY,
      Math.min(DUPLICATE_WINDOW_MS, policy.retainedMs || DUPLICATE_WINDOW_MS) * NANOSECONDS_PER_MS,
    ),
    // NATS takes 0 for no limit.
    ...(maxBytes !== undefined && { max_bytes: maxBytes || 1 }),
  };
  return { ...spec, corrected };
}

export function delaySpec(address: SideAddress, parent: StreamSettings): StreamSpec {
  const spec = sideSpec(address, parent, "AMQP: delayed messages");
  return {
    ...spec,
    protective: { ...spec.protective, max_age: 0 },
    corrected: { ...spec.corrected, allow_msg_schedules: true, allow_rollup_hdrs: true },
  };
}
