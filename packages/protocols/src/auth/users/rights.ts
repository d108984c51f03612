/**
 * RabbitMQ's permissions and topic permissions of one user in one virtual host, as of one version of the user's record.
 */

import type { Refusal } from "@amqp/core/ports";
import { type Need, permissionName, refuseAccess, refuseTopic } from "@amqp/core/ports";
import { escapePattern, Matcher } from "./matcher.ts";
import { permissionIn, type User, type UserPermission } from "./user.ts";

/** An invalid pattern has no matcher, and matches nothing. */
type Matchers<Right extends string> = Readonly<Record<Right, Matcher | undefined>>;

/** Shared by all connections of a user, and dropped with the record. */
const COMPILED: WeakMap<User, Map<string, Rights>> = new WeakMap();

export class Rights {
  readonly user: User;
  readonly vhost: string;
  readonly #resources: Matchers<Need["right"]>;
  readonly #topics: Map<string, Matchers<"write" | "read">> = new Map();

  private constructor(user: User, { vhost, configure, write, read }: UserPermission) {
    this.user = user;
    this.vhost = vhost;
    this.#resources = { configure: Matcher.of(configure), write: Matcher.of(write), read: Matcher.of(read) };
    const expanded = (pattern: string): Matcher | undefined =>
      Matcher.of(
        pattern.replace(/\{(username|vhost)\}/g, (_, key) => escapePattern(key === "vhost" ? vhost : user.name)),
      );
    for (const topic of user.topicPermissions ?? [])
      if (topic.vhost === vhost)
        this.#topics.set(topic.exchange, { write: expanded(topic.write), read: expanded(topic.read) });
  }

  /** Returns a user's compiled rights in a virtual host. Undefined if the user has no access to the virtual host. */
  static of(user: User, vhost: string): Rights | undefined {
    const permission = permissionIn(user, vhost);
    if (permission === undefined) return undefined;
    const byVhost = COMPILED.get(user) ?? new Map<string, Rights>();
    const rights = byVhost.get(vhost) ?? new Rights(user, permission);
    COMPILED.set(user, byVhost.set(vhost, rights));
    return rights;
  }

  has({ right, kind, name }: Need): boolean {
    const resource = permissionName(kind, name);
    return this.user.scopes?.permit(right, this.vhost, resource) ?? this.#resources[right]?.matches(resource) === true;
  }

  check(right: Need["right"], kind: Need["kind"], name: string): Refusal | undefined {
    const need = { right, kind, name };
    return this.has(need) ? undefined : refuseAccess(need, { user: this.user.name, vhost: this.vhost });
  }

  /**
   * `key`: the routing key of a publish for `write`, the binding key for `read`. Without a topic permission every key
   * is permitted.
   */
  checkTopic(right: "write" | "read", exchange: string, key: string): Refusal | undefined {
    const topic = this.#topics.get(exchange);
    const isPermitted =
      this.user.scopes?.permit(right, this.vhost, exchange, key) ??
      (topic === undefined || topic[right]?.matches(key) === true);
    if (isPermitted) return undefined;
    return refuseTopic(right, exchange, key, { user: this.user.name, vhost: this.vhost });
  }
}

/**
 * The refusal that a stored user gets for lack of one right on a queue or exchange. Check its access to the virtual
 * host first.
 */
export function checkRight(
  user: User,
  vhost: string,
  right: "configure" | "write" | "read",
  kind: "queue" | "exchange",
  name: string,
): Refusal | undefined {
  return Rights.of(user, vhost)?.check(right, kind, name);
}
