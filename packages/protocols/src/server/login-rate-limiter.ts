/**
 * Slows the guessing of passwords, however many sockets are open. Clients behind a load balancer share one address, so
 * failures count for a username at an address, and a client that repeats an outdated password counts once. A process
 * has one limiter.
 */
import { createHmac, randomBytes } from "node:crypto";
import type { Credentials } from "../auth/authenticator.ts";

/** A few failures are free: people mistype. */
const FAILURES_BEFORE_DELAY = 3;
/** Doubles with each further failure. */
const INITIAL_DELAY_MS = 250;
/** Failures are forgotten after this long without a new one. */
const FAILURE_RETENTION_MS = 60_000;
/** Beyond this, the address whose last failure is oldest is forgotten. */
const MAX_TRACKED_ADDRESSES = 10_000;
/** Further usernames of an address share one count, so that trying a password on many users is slow too. */
const MAX_TRACKED_USERS = 16;
const OTHER_USERS = -1;
/** A JSON Web Token with a signature of at least 256 bits. */
const SIGNED_TOKEN = /^eyJ[\w-]+\.[\w-]+\.[\w-]{43,}$/;

/** Nobody can guess a token, and all bearers may send the same username, so tokens neither cause delays nor wait. */
export function isGuessable({ password = "" }: Partial<Credentials> = {}): boolean {
  return !SIGNED_TOKEN.test(password);
}

interface FailedLogins {
  failures: number;
  last: number;
  /** When the next login may be tried. */
  next: number;
  /** Digests of the first few refused credentials. */
  readonly refused: number[];
}

/**
 * The caller supplies the time. A successful login resets nothing, or a client's logins would cover the guesses between
 * them.
 */
export class LoginRateLimiter {
  readonly #longest: number;
  readonly #key: Uint8Array = randomBytes(16);
  /** The failed logins, by address, and by the digest of the username. */
  readonly #addresses: Map<string, Map<number, FailedLogins>> = new Map();

  /** @param longest milliseconds between two logins at most; 0: no delay. */
  constructor(longest: number) {
    this.#longest = longest;
  }

  /** A login from there failed. Without credentials it counts for the empty username. */
  failed(origin: string, now: number, credentials?: Partial<Credentials>): void {
    if (!isGuessable(credentials)) return;
    const users = this.#recent(origin, now) ?? new Map<number, FailedLogins>();
    const name = this.#digest(credentials?.user ?? "");
    const key = users.has(name) || (users.size < MAX_TRACKED_USERS && !users.has(OTHER_USERS)) ? name : OTHER_USERS;
    const logins = users.get(key) ?? { failures: 0, last: now, next: now, refused: [] };
    if (credentials?.password !== undefined) {
      const attempt = this.#digest(`${name} ${credentials.password}`);
      if (logins.refused.includes(attempt)) return;
      if (logins.refused.length < FAILURES_BEFORE_DELAY) logins.refused.push(attempt);
    }
    logins.failures++;
    logins.last = now;
    logins.next = Math.max(logins.next, now + this.#step(logins));
    this.#addresses.delete(origin);
    this.#addresses.set(origin, users.set(key, logins));
    const [oldest = ""] = this.#addresses.keys();
    if (this.#addresses.size > MAX_TRACKED_ADDRESSES) this.#addresses.delete(oldest);
  }

  /**
   * Reserves the user's next login slot at that address, and returns the wait in milliseconds. Undefined, and nothing
   * is reserved, if the wait would exceed `atMost`.
   */
  delay(origin: string, now: number, atMost: number, user: string = ""): number | undefined {
    const users = this.#recent(origin, now);
    const logins = users?.get(this.#digest(user)) ?? users?.get(OTHER_USERS);
    if (logins === undefined || logins.failures < FAILURES_BEFORE_DELAY) return 0;
    const at = Math.max(now, logins.next);
    if (at - now > atMost) return undefined;
    logins.next = at + this.#step(logins);
    return at - now;
  }

  #step({ failures }: FailedLogins): number {
    return failures < FAILURES_BEFORE_DELAY
      ? 0
      : Math.min(INITIAL_DELAY_MS * 2 ** (failures - FAILURES_BEFORE_DELAY), this.#longest);
  }

  #recent(origin: string, now: number): Map<number, FailedLogins> | undefined {
    const users = this.#addresses.get(origin);
    for (const [key, { last }] of users ?? []) if (now - last >= FAILURE_RETENTION_MS) users?.delete(key);
    if (users?.size === 0) this.#addresses.delete(origin);
    return this.#addresses.get(origin);
  }

  #digest(text: string): number {
    return createHmac("sha256", this.#key).update(text).digest().readUIntBE(0, 6);
  }
}
