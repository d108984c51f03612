/** The settings of a virtual host: one record, so that all its policies change under one compare-and-set. */
import type { Exchange } from "./entities.ts";
import type { RawRecord } from "./records.ts";

/** A policy in the form of RabbitMQ's HTTP API. */
export interface Policy {
  readonly name: string;
  readonly pattern: string;
  readonly "apply-to": string;
  readonly priority: number;
  readonly definition: Readonly<Record<string, unknown>>;
}

/** The limits that a virtual host starts with if its name matches the regular expression. */
export interface InitialLimits {
  readonly pattern: string;
  readonly maxConnections?: number;
  readonly maxQueues?: number;
}

/** The properties that RabbitMQ's HTTP API sets on a virtual host. */
export interface VirtualHostMetadata {
  readonly description?: string;
  readonly tags?: readonly string[];
  readonly defaultQueueType?: "classic" | "quorum" | "stream";
  /** The default queue type that new virtual hosts start with. Only `/` has this setting. */
  readonly initialQueueType?: "classic" | "quorum" | "stream";
  /** Only `/` has initial limits. The first entry that matches applies. */
  readonly initialLimits?: readonly InitialLimits[];
  /** A negative limit is none. */
  readonly maxConnections?: number;
  readonly maxQueues?: number;
}

/**
 * A runtime parameter of RabbitMQ's HTTP API, such as a shovel. A global parameter has an empty `component` and
 * `vhost`.
 */
export interface Parameter {
  readonly component: string;
  readonly vhost: string;
  readonly name: string;
  /** The value may hold passwords. */
  readonly value: unknown;
  /** When a restart was last requested, in milliseconds since the epoch. */
  readonly restartedAt?: number;
  /** An operator has paused the shovel. */
  readonly isPaused?: true;
  /** Why a shovel does not start by itself. It applies until `restartedAt` changes. */
  readonly halted?: { readonly reason: string; readonly restartedAt: number };
}

/** The settings that are stored under the key `settings`. */
export interface Settings {
  readonly policies: readonly Policy[];
  readonly operatorPolicies: readonly Policy[];
  readonly metadata: VirtualHostMetadata;
  /** The virtual hosts that were created at run time. Only the settings of `/` list them. */
  readonly vhosts: readonly string[];
  /**
   * The parameters of all virtual hosts. Only `/` stores them, so that a gateway finds them without opening each
   * virtual host.
   */
  readonly parameters?: readonly Parameter[];
  /** The alternate exchanges that policies give to predeclared exchanges, which have no records. */
  readonly predeclared?: Readonly<Record<string, Pick<Exchange, "alternate" | "applied">>>;
  /** 0 if there is no record. */
  readonly revision: number;
}

/** A part that has the wrong type counts as empty. */
export function toSettings(raw: RawRecord = {}, revision = 0): Settings {
  const list = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
  return {
    policies: list(raw.policies).filter(isPolicy),
    operatorPolicies: list(raw.operatorPolicies).filter(isPolicy),
    metadata: { ...(raw.metadata as VirtualHostMetadata) },
    vhosts: list(raw.vhosts).filter((name) => typeof name === "string"),
    ...(Array.isArray(raw.parameters) && { parameters: raw.parameters.filter(isParameter) }),
    ...(raw.predeclared !== undefined && { predeclared: { ...(raw.predeclared as Settings["predeclared"]) } }),
    revision,
  };
}

function isParameter(value: unknown): value is Parameter {
  const { component, vhost, name } = (value ?? {}) as Partial<Parameter>;
  return [component, vhost, name].every((field) => typeof field === "string");
}

function isPolicy(value: unknown): value is Policy {
  const { name, pattern, definition } = (value ?? {}) as Partial<Policy>;
  return (
    typeof name === "string" && typeof pattern === "string" && typeof definition === "object" && definition !== null
  );
}
