/**
 * A connection's login, in any protocol, and how fast an address may try to log in.
 *
 *   new ── authenticate ──► logged in ⇄ (renewed) ── leave ──► left
 *                               └─ expired, or its virtual host closes: the owner is told, and ends the connection
 *
 * Responsibilities: asking the authenticator, in time and at most so often; the virtual host, the user and their names;
 * when the login expires; what the virtual host says of its health.
 * Used by: front ends, one `Login` a connection; server, one `LoginRateLimiter` a process. Separate because a login has a
 * life of its own: it may end before the connection does, and a connection may end before it is logged in.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type AuthenticatedUser, type Credentials, isLoginRefused, type LoginRefused } from "../auth/authenticator.ts";
import { InvalidUser } from "../auth/users/user.ts";
import type { FrontEnd, VirtualHost } from "../core/ports/virtual-host.ts";
import { type Refusal, refuse } from "../refusals.ts";
import type { Services } from "./protocol.ts";
import type { Transport } from "./transport.ts";

/** The connection that a login belongs to. */
export interface LoginOwner {
  /** Publishers should pause for that reason; `undefined`: not any more. May be called before the connection is open. */
  blocked(reason: string | undefined): void;
  /** The virtual host has capacity for publishes again. */
  writable(): void;
  /** Nothing can be served any more, or the login has expired: the connection ends with this error. */
  fail(refusal: Refusal): void;
}

/** The longest delay of a timer, milliseconds. */
const LONGEST = 2 ** 31 - 1;

export const TOO_MANY_FAILED: LoginRefused = {
  refused: "too many logins from its address failed: the client has to wait",
};

const LEFT: LoginRefused = { refused: "the client has disconnected" };

/**
 * Who a client is by its certificate: SASL's EXTERNAL is offered where there is such a name. A certificate holds no password,
 * so it is enough only where none is needed.
 */
export function certificateUser({ authenticator }: Services, { certificateName }: Transport): string | undefined {
  return authenticator.acceptsAnonymous === true ? certificateName : undefined;
}

export class Login implements FrontEnd {
  readonly #services: Services;
  readonly #owner: LoginOwner;
  #user: AuthenticatedUser | undefined;
  #timer: NodeJS.Timeout | undefined;
  #left: boolean = false;
  #unenforced: Refusal | undefined;
  /** Why publishers should pause, while they should. */
  blockedReason: string | undefined;

  constructor(services: Services, owner: LoginOwner) {
    this.#services = services;
    this.#owner = owner;
  }

  /** What the client can do. To ask before it is logged in is a bug. */
  get virtualHost(): VirtualHost {
    if (this.#user === undefined || this.#user.record !== undefined)
      throw new Error("a connection that is not logged in has no virtual host");
    return this.#user.virtualHost;
  }

  /** Empty before it is logged in. */
  get user(): string {
    return this.#user?.user ?? "";
  }

  /**
   * Goes to the virtual host of that name; false if the user has none. The empty one is the user's own too: librabbitmq asks
   * for it after a last `/`. It answers at once unless the virtual host has to be opened.
   */
  enter(vhost: string): boolean | Promise<boolean> {
    const user = this.#user;
    const name = vhost || "/";
    if ((name === "/" && user?.record === undefined) || user?.vhosts.includes(name) === true) return true;
    const entered = user?.enter?.(name);
    return entered instanceof Promise
      ? entered.then(
          (late) => this.#move(late),
          (error: unknown) => this.#notEntered(error),
        )
      : this.#move(entered);
  }

  /** Why {@link enter} has failed. */
  refusalOf(vhost: string): Refusal {
    return this.#unenforced ?? refuse("no-vhost", { wanted: vhost });
  }

  #notEntered(error: unknown): false {
    if (!(error instanceof InvalidUser)) throw error;
    this.#unenforced = refuse("rights-unenforced", { text: error.message });
    return false;
  }

  #move(entered: AuthenticatedUser | undefined): boolean {
    if (entered === undefined) return false;
    if (this.#left) {
      entered.leave();
      return false;
    }
    const before = this.#user;
    this.#user = entered;
    before?.virtualHost.leave(this);
    entered.virtualHost.join(this);
    before?.leave();
    void entered.revoked?.then((reason) => this.closing(reason));
    return true;
  }

  /**
   * Logs in, or says why not. It answers at once where the authenticator does. An address with failed logins waits, and is
   * refused where that would take more than half of the handshake's time.
   */
  authenticate(credentials: Credentials): LoginRefused | undefined | Promise<LoginRefused | undefined> {
    const { authenticator, limits } = this.#services;
    const delay = this.#services.loginDelay(limits.handshake / 2);
    if (delay === undefined) return this.#accept(TOO_MANY_FAILED);
    const answer =
      delay === 0
        ? authenticator.authenticate(credentials)
        : sleep(delay).then(() => (this.#left ? LEFT : authenticator.authenticate(credentials)));
    return answer instanceof Promise ? answer.then((late) => this.#accept(late)) : this.#accept(answer);
  }

  /** Admits a client without a login, if the authenticator allows it. The caller must restrict it to Service Bus entities. */
  admitToServiceBus(): boolean {
    const virtualHost = this.#services.authenticator.serviceBusHost;
    if (virtualHost !== undefined) this.#accept({ virtualHost, user: "", vhosts: [], leave: () => undefined });
    return virtualHost !== undefined;
  }

  /** A login failed, or was malformed: counts for the address. */
  failed(): void {
    this.#services.loginFailed();
  }

  /** The handshake is complete: the connection counts as this user's. Refuses where a limit is reached. */
  open(): Refusal | undefined {
    // The same name in another namespace is another user.
    return this.#services.opened(`${this.#user?.vhosts.join(" ") ?? ""}\0${this.user}`);
  }

  /** Takes a fresh secret, or says why it is not one of the same user. */
  async renew(secret: string): Promise<LoginRefused | undefined> {
    const renewed = await this.#user?.renew?.(secret);
    if (renewed === undefined) return undefined;
    if (isLoginRefused(renewed)) return renewed;
    if (!this.#left) this.#expire(renewed.expiresAt);
    return undefined;
  }

  /** Everything that the connection held is given back. */
  leave(): void {
    this.#left = true;
    clearTimeout(this.#timer);
    const user = this.#user;
    this.#user = undefined;
    user?.virtualHost.leave(this);
    user?.leave();
  }

  /** FrontEnd. */
  blocked(reason: string | undefined): void {
    this.blockedReason = reason;
    this.#owner.blocked(reason);
  }

  /** FrontEnd. */
  writable(): void {
    this.#owner.writable();
  }

  /** FrontEnd. */
  closing(reason: string): void {
    this.#owner.fail(refuse("forced", { text: reason }));
  }

  /** FrontEnd: the port is told too, and accepts connections again. */
  serving(): void {}

  #accept(answer: AuthenticatedUser | LoginRefused): LoginRefused | undefined {
    if (isLoginRefused(answer)) {
      if (!this.#left) this.failed();
      return answer;
    }
    if (this.#left) {
      answer.leave();
      return LEFT;
    }
    this.#user = answer;
    answer.virtualHost.join(this);
    if (answer.expiresAt !== undefined) this.#expire(answer.expiresAt);
    return undefined;
  }

  #expire(at: number): void {
    clearTimeout(this.#timer);
    const left = at - Date.now();
    this.#timer = setTimeout(
      () => {
        if (Date.now() < at) this.#expire(at);
        else this.#owner.fail(refuse("login-expired"));
      },
      Math.min(Math.max(left, 0), LONGEST),
    );
    this.#timer.unref();
  }
}

/** Logins that may fail before anything waits: people mistype, and clients try again. */
const FREE = 3;
/** Milliseconds of the first delay; it doubles with each failure. */
const FIRST = 250;
/** Milliseconds without a failure after which an address is forgotten. */
const FORGET = 60_000;
/** Addresses that are remembered; beyond it the one that failed longest ago is forgotten. */
const MOST = 10_000;

interface FailedLogins {
  failures: number;
  last: number;
  /** When the next login may be tried. */
  next: number;
}

/**
 * How fast an address may try logins after some have failed: each further one is delayed, longer and longer,
 * so that guessing is slow however many sockets are opened at once. It is told the time. A login that succeeds forgives
 * nothing, or whoever knows one password could guess others in between.
 */
export class LoginRateLimiter {
  readonly #longest: number;
  readonly #addresses: Map<string, FailedLogins> = new Map<string, FailedLogins>();

  /** @param longest milliseconds between two logins of an address at most; 0: no delay. */
  constructor(longest: number) {
    this.#longest = longest;
  }

  /** A login from there failed. */
  failed(origin: string, now: number): void {
    const address = this.#recent(origin, now) ?? { failures: 0, last: now, next: now };
    address.failures++;
    address.last = now;
    address.next = Math.max(address.next, now + this.#step(address));
    this.#addresses.delete(origin);
    this.#addresses.set(origin, address);
    if (this.#addresses.size > MOST) {
      for (const [oldest] of this.#addresses) {
        this.#addresses.delete(oldest);
        break;
      }
    }
  }

  /**
   * Milliseconds that a login from there has to wait, and reserves that time for it; undefined where that is longer than
   * `atMost`, and then nothing is reserved.
   */
  delay(origin: string, now: number, atMost: number): number | undefined {
    const address = this.#recent(origin, now);
    if (address === undefined || address.failures < FREE) return 0;
    const at = Math.max(now, address.next);
    if (at - now > atMost) return undefined;
    address.next = at + this.#step(address);
    return at - now;
  }

  #step({ failures }: FailedLogins): number {
    return failures < FREE ? 0 : Math.min(FIRST * 2 ** (failures - FREE), this.#longest);
  }

  #recent(origin: string, now: number): FailedLogins | undefined {
    const address = this.#addresses.get(origin);
    if (address === undefined || now - address.last < FORGET) return address;
    this.#addresses.delete(origin);
    return undefined;
  }
}
