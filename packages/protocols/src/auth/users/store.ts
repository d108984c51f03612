/**
 * Stores users in the topology's bucket, under `u.<name in base64url>`. It reads them from the topology's cache, so a gateway that
 * holds its lease knows every change that was answered.
 */
import { isDeepStrictEqual } from "node:util";
import type { LocalVirtualHost } from "@amqp/core";
import type { Bucket, Entry } from "@amqp/topology";
import { checkEnforceable, type Enforcer } from "./enforcement.ts";
import { InvalidUser, type User } from "./user.ts";

/** The users of a broker. Every read includes the changes that any process has completed. */
export interface Users {
  /** Sorted by name. */
  list(): Promise<readonly User[]>;
  find(name: string): Promise<User | undefined>;
  /** The record that this gateway last saw. It needs no NATS, and can be outdated while the gateway is cut off. */
  cached?(name: string): User | undefined;
  /**
   * Stores the result of `update`, which may be called again after a concurrent change; undefined deletes the user.
   * Resolves to the previous record, when every gateway has applied the change or lost its lease.
   * @throws InvalidUser
   */
  change(name: string, update: (existing: User | undefined) => User | undefined): Promise<User | undefined>;
  /** Throws if {@link change} would refuse the record because the broker cannot enforce its rights. @throws InvalidUser */
  check?(user: User, existing: User | undefined): void;
}

export class UserStore implements Users {
  readonly enforcer: Enforcer;
  readonly #bucket: Bucket;
  readonly #root: LocalVirtualHost;
  readonly #parsed: WeakMap<Entry, User> = new WeakMap();

  constructor(bucket: Bucket, root: LocalVirtualHost, enforcer: Enforcer) {
    this.#bucket = bucket;
    this.#root = root;
    this.enforcer = enforcer;
  }

  /** The same object until the user changes. */
  cached(name: string): User | undefined {
    const entry = this.#root.users.entries.get(keyOf(name));
    return entry && this.#parse(entry);
  }

  async list(): Promise<readonly User[]> {
    await this.#root.sync();
    const users = [...this.#root.users.entries.values()].map((entry) => this.#parse(entry));
    return users.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async find(name: string): Promise<User | undefined> {
    await this.#root.sync();
    return this.cached(name);
  }

  check(user: User, existing: User | undefined): void {
    checkEnforceable(user, this.enforcer, existing);
  }

  change(name: string, update: (existing: User | undefined) => User | undefined): Promise<User | undefined> {
    return this.#write(name, (existing) => {
      const user = update(existing);
      if (user !== undefined) this.check(user, existing);
      if (existing?.isConfigured) return keepConfigured(existing, user);
      if (user === undefined) return undefined;
      const { isDefault: _, ...chosen } = user;
      return existing?.isDefault && existing.passwordHash === user.passwordHash
        ? { ...chosen, isDefault: true }
        : chosen;
    });
  }

  /** Replaces the users that the settings of an earlier start defined. What was added to them at run time stays. */
  async configure(users: readonly User[], changed: (action: "set" | "delete", name: string) => void): Promise<void> {
    for (const user of users) this.check(user, undefined);
    const [first] = users;
    if (first?.isDefault && users.length === 1) return await this.#createDefault(first, changed);
    // Written first: a bucket without users would let a gateway without settings start without logins.
    for (const user of users) {
      const before = await this.#write(user.name, (existing) => {
        const { addedTags, topicPermissions, limits, revokedVhosts } = existing?.isConfigured ? existing : user;
        const tags = [...new Set([...user.tags, ...(addedTags ?? [])])];
        const added = addedTags?.filter((tag) => !user.tags.includes(tag));
        return {
          ...user,
          tags,
          ...(added && { addedTags: added }),
          ...(topicPermissions && { topicPermissions }),
          ...(revokedVhosts && { revokedVhosts }),
          ...(limits && { limits }),
          isConfigured: true,
        };
      });
      if (before?.isConfigured !== true) changed("set", user.name);
    }
    for (const { name, isConfigured, isDefault } of await this.list()) {
      const isReplaced = isConfigured || (isDefault && users.length > 0);
      if (!isReplaced || users.some((user) => user.name === name)) continue;
      await this.#write(name, () => undefined);
      changed("delete", name);
    }
  }

  async #createDefault(user: User, changed: (action: "set", name: string) => void): Promise<void> {
    const isEmpty = (await this.list()).length === 0;
    await this.#write(user.name, (existing) => {
      if (!existing?.isConfigured) return existing ?? (isEmpty ? user : undefined);
      // Earlier releases stored the default user as one of the settings.
      const { isConfigured: _, addedTags: __, ...stored } = existing;
      return { ...stored, isDefault: true };
    });
    if (isEmpty) changed("set", user.name);
  }

  async #write(name: string, update: (existing: User | undefined) => User | undefined): Promise<User | undefined> {
    const key = keyOf(name);
    for (;;) {
      await this.#root.sync();
      const existing = this.cached(name);
      const revision = this.#root.users.entries.get(key)?.revision ?? 0;
      const user = update(existing);
      const value = user && Buffer.from(JSON.stringify(user));
      // A repeated request waits for the other gateways too: the first one may have failed before they answered.
      const written = await (isDeepStrictEqual(user, existing)
        ? undefined
        : value === undefined
          ? this.#bucket.remove(key, revision)
          : existing === undefined
            ? this.#bucket.create(key, value)
            : this.#bucket.update(key, value, revision));
      if (written === "conflict") continue;
      await this.#root.appliedEverywhere(written);
      return existing;
    }
  }

  #parse(entry: Entry): User {
    const user: User = this.#parsed.get(entry) ?? JSON.parse(Buffer.from(entry.value ?? []).toString());
    this.#parsed.set(entry, user);
    return user;
  }
}

/** The settings own a configured user's password, permissions and tags. Further tags, topic permissions and limits can be changed. */
function keepConfigured(existing: User, user: User | undefined): User {
  const ownTags = existing.tags.filter((tag) => existing.addedTags?.includes(tag) !== true);
  const isKept =
    user?.passwordHash === existing.passwordHash &&
    isDeepStrictEqual(user.permissions, existing.permissions) &&
    ownTags.every((tag) => user.tags.includes(tag));
  if (!isKept)
    throw new InvalidUser(
      `the gateway's settings define the user ${existing.name}: change it there, or remove it from the settings and restart with AMQP_AUTH=users`,
    );
  const { addedTags: _, ...rest } = user;
  const addedTags = user.tags.filter((tag) => !ownTags.includes(tag));
  return { ...rest, ...(addedTags.length > 0 && { addedTags }), isConfigured: true };
}

function keyOf(name: string): string {
  return `u.${Buffer.from(name).toString("base64url")}`;
}
