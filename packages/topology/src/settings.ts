/** The settings of a virtual host: one record, so that all its policies change under one compare-and-set. */
import type { RawRecord } from "./records.ts";

/** A policy in the form of RabbitMQ's HTTP API. */
export interface Policy {
  readonly name: string;
  readonly pattern: string;
  readonly "apply-to": string;
  readonly priority: number;
  readonly definition: Readonly<Record<string, unknown>>;
}

/** The properties that RabbitMQ's HTTP API sets on a virtual host. */
export interface VirtualHostMetadata {
  readonly description?: string;
  readonly tags?: readonly string[];
  readonly defaultQueueType?: "classic" | "quorum";
}

/** Stored under `settings`. */
export interface Settings {
  readonly policies: readonly Policy[];
  readonly operatorPolicies: readonly Policy[];
  readonly metadata: VirtualHostMetadata;
  /** Only of `/`: the virtual hosts that were created at run time. */
  readonly vhosts: readonly string[];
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
    revision,
  };
}

function isPolicy(value: unknown): value is Policy {
  const { name, pattern, definition } = (value ?? {}) as Partial<Policy>;
  return (
    typeof name === "string" && typeof pattern === "string" && typeof definition === "object" && definition !== null
  );
}
