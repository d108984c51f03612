/** Logins by username and password. Establishes the identity and the virtual host; NATS enforces the rights within it. */
import { isDeepStrictEqual } from "node:util";
import type { FrontEnd, VirtualHost } from "../../core/virtual-host.ts";
import type { AuthenticatedUser, Authenticator, Credentials, LoginRefused } from "../authenticator.ts";
import type { Reference } from "../ref-counted.ts";
import { matchesPassword } from "./passwords.ts";
import type { UserStore } from "./store.ts";
import { permissionIn, type UserPermission } from "./user.ts";

/** Opens the permission's virtual host with these rights; undefined if it does not exist. */
export type OpenPermitted = (
  user: string,
  permission: UserPermission,
) => Promise<Reference<{ readonly virtualHost: VirtualHost }> | undefined>;

export class UsersAuthenticator implements Authenticator {
  readonly serviceBusHost: VirtualHost;
  readonly #store: UserStore;
  readonly #open: OpenPermitted;
  /** One for each login in a virtual host: revokes it if its rights have changed. */
  readonly #checks: Set<() => void> = new Set();

  constructor(root: VirtualHost, store: UserStore, open: OpenPermitted) {
    this.serviceBusHost = root;
    this.#store = store;
    this.#open = open;
    store.changed = () => {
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
      enter: (vhost) => this.#enter(user, permissionIn(record, vhost)),
      leave: () => undefined,
    };
  }

  join(frontEnd: FrontEnd): void {
    this.serviceBusHost.join(frontEnd);
  }

  leave(frontEnd: FrontEnd): void {
    this.serviceBusHost.leave(frontEnd);
  }

  async #enter(user: string, permission: UserPermission | undefined): Promise<AuthenticatedUser | undefined> {
    if (permission === undefined) return undefined;
    const opened = await this.#open(user, permission);
    if (opened === undefined) return undefined;
    let check = (): void => undefined;
    const revoked = new Promise<string>((resolve) => {
      check = () => {
        const current = this.#store.cached(user);
        if (current === undefined) resolve("the user was deleted");
        else if (!isDeepStrictEqual(permissionIn(current, permission.vhost), permission))
          resolve("the user's permissions have changed; connect again");
      };
    });
    check();
    this.#checks.add(check);
    const leave = (): void => {
      this.#checks.delete(check);
      opened.leave();
    };
    return { virtualHost: opened.resource.virtualHost, user, vhosts: [permission.vhost], revoked, leave };
  }
}
