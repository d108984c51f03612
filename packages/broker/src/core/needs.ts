/** The rights that an operation needs, in RabbitMQ's terms, and the refusal that names a missing one. */
import { type Refusal, refuse } from "../refusals.ts";

/** One right on a queue or exchange, by the name that clients use. */
export interface Need {
  readonly right: "configure" | "write" | "read";
  readonly kind: "queue" | "exchange";
  readonly name: string;
}

/** Who asks, and where. */
export interface Principal {
  readonly user: string;
  readonly vhost: string;
}

/** A login whose rights NATS enforces. */
export interface NatsPrincipal extends Principal {
  /** Set for a stored user, whose NATS permissions the gateway derives. It only selects the right that a refusal names. */
  lacks?(need: Need): boolean;
}

/** Permissions call the default exchange `amq.default`. */
export function permissionName(kind: Need["kind"], name: string): string {
  return kind === "exchange" && name === "" ? "amq.default" : name;
}

/** `subject`: what NATS has denied, for an operator who maintains the permissions there. */
export function refuseAccess({ right, kind, name }: Need, { user, vhost }: Principal, subject?: string): Refusal {
  const detail = { argument: right, present: kind, wanted: permissionName(kind, name), user, vhost };
  return subject === undefined
    ? refuse("access-refused", detail)
    : refuse("nats-refused", { ...detail, text: subject });
}
