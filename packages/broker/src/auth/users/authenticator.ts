/** Logins by username and password. Establishes the identity and the virtual host, and applies changes of a user to its logins. */
import { isDeepStrictEqual } from "node:util";
import type { LocalVirtualHost } from "../../core/host/local-virtual-host.ts";
import type { FrontEnd, VirtualHost } from "../../core/ports/virtual-host.ts";
import type { AuthenticatedUser, Authenticator, Credentials, LoginRefused } from "../authenticator.ts";
import type { Reference } from "../ref-counted.ts";
import { unenforceable } from "./enforcement.ts";
import { GuardedVirtualHost } from "./guarded-virtual-host.ts";
import { matchesPassword } from "./passwords.ts";
import { Rights } from "./rights.ts";
import type { UserStore } from "./store.ts";
import { InvalidUser, permissionIn, type User, type UserPermission } from "./user.ts";

/** Opens the permission's virtual host with these rights; undefined if it does not exist. */
export type OpenPermitted = (
  user: User,
  permission: UserPermission,
) => Promise<Reference<{ readonly virtualHost: VirtualHost }> | undefined>;

const PERMISSIONS_CHANGED = "the user's permissions have changed; connect again";

export class UsersAuthenticator implements Authenticator {
  readonly serviceBusHost: VirtualHost;
  readonly #store: UserStore;
  readonly #open: OpenPermitted;
  /** One for each login in a virtual host: applies the user's current record. */
  readonly #checks: Set<() => void> = new Set();

  constructor(root: LocalVirtualHost, store: UserStore, open: OpenPermitted) {
    this.serviceBusHost = root;
    this.#store = store;
    this.#open = open;
    root.users.changed = () => {
      for (const check of this.#checks) check();
    };
  }

  async authenticate({ user, password }: Credentials): Promise<AuthenticatedUser | LoginRefused> {
    const record = await this.#store.find(user);
    if (record === undefined) return { refused: "the user does not exist" };
    if (!matchesPassword(record.passwordHash, password)) return { refused: "the password is wrong" };
    return {
      virtualHost: this.serviceBusHost,
      user,
      record,
      vhosts: [],
      enter: (vhost) => this.#enter(record, vhost),
      leave: () => undefined,
    };
  }

  join(frontEnd: FrontEnd): void {
    this.serviceBusHost.join(frontEnd);
  }

  leave(frontEnd: FrontEnd): void {
    this.serviceBusHost.leave(frontEnd);
  }

  async #enter(record: User, vhost: string): Promise<AuthenticatedUser | undefined> {
    const permission = permissionIn(record, vhost);
    if (permission === undefined) return undefined;
    const reason = unenforceable(record, vhost, this.#store.enforcer);
    if (reason !== undefined) throw new InvalidUser(reason);
    const opened = await this.#open(record, permission);
    if (opened === undefined) return undefined;
    const { virtualHost } = opened.resource;
    let check = (): void => undefined;
    const revoked = new Promise<string>((resolve) => {
      check = () => {
        const current = this.#store.cached(record.name);
        const cause = current === undefined ? "the user was deleted" : apply(current, permission, virtualHost);
        if (cause === undefined) return;
        // An HTTP session has no connection to close: it keeps this login, without rights until they are granted again.
        const none = { ...record, tags: [], permissions: [{ vhost, configure: "(?!)", write: "(?!)", read: "(?!)" }] };
        apply(none, permission, virtualHost);
        resolve(cause);
      };
    });
    this.#checks.add(check);
    check();
    const leave = (): void => {
      this.#checks.delete(check);
      opened.leave();
    };
    return { virtualHost, user: record.name, vhosts: [vhost], revoked, leave };
  }
}

/** Returns the reason if the login must end. NATS keeps the permissions that a connection started with. */
function apply(current: User, granted: UserPermission, virtualHost: VirtualHost): string | undefined {
  if (!(virtualHost instanceof GuardedVirtualHost))
    return isDeepStrictEqual(permissionIn(current, granted.vhost), granted) ? undefined : PERMISSIONS_CHANGED;
  const rights = Rights.of(current, granted.vhost);
  if (rights === undefined) return PERMISSIONS_CHANGED;
  const refusal = virtualHost.update(rights);
  return refusal && `the user's permissions have changed: ${refusal.text}`;
}
