// The rights that a connection's tokens grant, and their expiry. Clients put a token before attaching a link and renew
// it before it expires; a link whose entity is no longer covered is detached.
import type { Link } from "@amqp/engine10";
import { errorOf } from "@amqp/engine10";
import type { Right } from "../descriptions/authorization-rules.ts";
import { revoke } from "../entities/links.ts";
import { type Authorization, appliesTo, lacksRight } from "./sas.ts";

interface GuardedLink {
  readonly link: Link;
  readonly path: string;
  readonly right: Right;
}

const MAX_TIMER_DELAY_MS = 2 ** 31 - 1;
/**
 * A client can sign any number of scopes, so only the latest of those that led to no entity are kept, up to this size.
 */
const MAX_UNPROVEN_BYTES: number = 64 * 1024;

function nameOf({ scope, rights, entity = "" }: Authorization): string {
  return `${scope} ${rights.join()} ${entity}`;
}

export class Authorizations {
  /** The longest-lived authorization for each scope and set of rights. */
  readonly #granted: Map<string, Authorization> = new Map<string, Authorization>();
  /** The names in `#granted` that have led to an entity. */
  readonly #proven: Set<string> = new Set<string>();
  /** The names in `#granted` that have led to none, the oldest first. */
  readonly #unproven: Set<string> = new Set<string>();
  /** From a key that was the connection's password. These do not expire. */
  #ofLogin: readonly Authorization[] = [];
  #guarded: GuardedLink[] = [];
  #timer: NodeJS.Timeout | undefined;
  /** The namespace that all of the connection's tokens share; undefined before the first token. */
  namespace: string | undefined;

  grant(authorization: Authorization): void {
    this.namespace = authorization.namespace;
    const name = nameOf(authorization);
    if ((this.#granted.get(name)?.expiresAt ?? 0) < authorization.expiresAt) this.#granted.set(name, authorization);
    this.#schedule();
  }

  /** Records that a granted token was put for an existing entity. It then stays until it expires. */
  found(authorization: Authorization): void {
    const name = nameOf(authorization);
    this.#unproven.delete(name);
    if (this.#granted.has(name)) this.#proven.add(name);
  }

  /**
   * Records that a granted token was put for a missing entity, and forgets the oldest such tokens that no link needs.
   */
  notFound(authorization: Authorization): void {
    const latest = nameOf(authorization);
    if (this.#proven.has(latest)) return;
    this.#unproven.delete(latest);
    let bytes = [...this.#unproven].reduce((sum, name) => sum + name.length, latest.length);
    for (const name of this.#unproven) {
      if (bytes <= MAX_UNPROVEN_BYTES) break;
      bytes -= name.length;
      this.#unproven.delete(name);
      if (this.#isNeeded(name)) this.#proven.add(name);
      else this.#granted.delete(name);
    }
    this.#unproven.add(latest);
  }

  #isNeeded(name: string): boolean {
    const authorization = this.#granted.get(name);
    return authorization !== undefined && this.#guarded.some(({ path }) => appliesTo(authorization, path));
  }

  /** Replaces the rights of the connection's login, and detaches the links that have lost theirs. */
  setLogin(authorizations: readonly Authorization[]): void {
    this.namespace ??= authorizations[0]?.namespace;
    this.#ofLogin = authorizations.filter(({ namespace }) => namespace === this.namespace);
    this.#expire();
  }

  get #all(): readonly Authorization[] {
    return [...this.#granted.values(), ...this.#ofLogin];
  }

  /** Returns the reason for a refusal, or undefined if access is allowed. */
  check(path: string, right: Right): string | undefined {
    let isCovered = false;
    for (const authorization of this.#all) {
      const { rights, expiresAt } = authorization;
      if (!appliesTo(authorization, path) || expiresAt <= Date.now()) continue;
      isCovered = true;
      if (rights.includes(right) || rights.includes("Manage")) return undefined;
    }
    if (isCovered || this.#ofLogin.length > 0) return lacksRight(right, path);
    return `no token was put for '${path}', or it has expired: put one at $cbs, or log in with the right key`;
  }

  /** The key or identity that gives the right. */
  holderOf(path: string, right: Right): string | undefined {
    return this.#all.find(
      (each) => appliesTo(each, path) && (each.rights.includes(right) || each.rights.includes("Manage")),
    )?.holder;
  }

  /** Detaches the link when its authorization expires. */
  guard(link: Link, path: string, right: Right): void {
    this.#guarded = this.#guarded.filter((each) => !each.link.detached);
    this.#guarded.push({ link, path, right });
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#guarded = [];
  }

  #schedule(): void {
    clearTimeout(this.#timer);
    const next = Math.min(...this.#granted.values().map(({ expiresAt }) => expiresAt));
    if (next === Number.POSITIVE_INFINITY) return;
    const delay = Math.min(Math.max(next - Date.now(), 1), MAX_TIMER_DELAY_MS);
    this.#timer = setTimeout(() => this.#expire(), delay).unref();
  }

  #expire(): void {
    for (const [name, { expiresAt }] of this.#granted) {
      if (expiresAt > Date.now()) continue;
      for (const names of [this.#granted, this.#proven, this.#unproven]) names.delete(name);
    }
    for (const { link, path, right } of this.#guarded) {
      const refused = link.detached ? undefined : this.check(path, right);
      if (refused !== undefined) revoke(link, errorOf("amqp:unauthorized-access", refused));
    }
    this.#schedule();
  }
}
