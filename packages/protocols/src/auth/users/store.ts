/**
 * Stores users in the topology's bucket, under `u.<name in base64url>`. It reads them from the topology's cache, so a gateway that
 * holds its lease knows every change that was answered.
 */
import { isDeepStrictEqual } from "node:util";
import type { LocalVirtualHost } from "@amqp/core";
import type { Bucket, Entry } from "@amqp/topology";
import {
  afterEdit,
  asSuccessor,
  hasChosenPassword,
  hasInitialPassword,
  isDefaultUser,
  isRestrictedDefault,
  replacedUsers,
  withDefaultSettings,
  withoutStaleAccess,
} from "./default-user.ts";
import { checkEnforceable, type Enforcer } from "./enforcement.ts";
import { readUses } from "./usage.ts";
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
  /** What each user has open, once for each gateway. Empty without the RabbitMQ profile. */
  uses?(): Promise<readonly { readonly user: string; readonly connections: number; readonly channels: number }[]>;
  /** Throws if {@link change} would refuse the record because the broker cannot enforce its rights. @throws InvalidUser */
  check?(user: User, existing: User | undefined): void;
}

type Audit = (action: "set" | "delete", name: string) => void;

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

  uses(): ReturnType<typeof readUses> {
    return readUses(this.#root.inspector);
  }

  check(user: User, existing: User | undefined): void {
    checkEnforceable(user, this.enforcer, existing);
  }

  async change(name: string, update: (existing: User | undefined) => User | undefined): Promise<User | undefined> {
    return await this.#write(name, (existing) => {
      const user = update(existing);
      if (user !== undefined) this.check(user, existing);
      if (existing?.isConfigured) return keepConfigured(existing, user);
      return user && afterEdit(existing, user);
    });
  }

  /**
   * Replaces the users that the settings of an earlier start defined. What was added to them at run time stays.
   * `keptDefault` is a default user that is updated if it is stored, but never created.
   */
  async configure(users: readonly User[], changed: Audit, keptDefault?: User): Promise<void> {
    const wanted = keptDefault === undefined ? users : [...users, keptDefault];
    for (const user of wanted) this.check(user, undefined);
    const stored = await this.list();
    let replaced = replacedUsers(stored, users, keptDefault);
    const listed = users.filter((user) => !isDefaultUser(user));
    // As in RabbitMQ, a default user is for a broker without users. It also succeeds an earlier one, or that of AMQP_USER.
    const hasPredecessor = replaced.some(
      (user) => isDefaultUser(user) || (user.permissions === "all" && !user.isAdditional),
    );
    const isVacant = replaced.length === stored.length || hasPredecessor;
    let restricted = replaced.find(isRestrictedDefault);
    for (const user of wanted.filter(isDefaultUser)) {
      const hasPlace = hasPredecessor || (isVacant && listed.length === 0);
      const isNeeded = stored.length === 0 || (hasPlace && hasChosenPassword(user));
      const former = restricted ?? replaced.find(({ name }) => name === user.name);
      const successor = former === undefined ? user : asSuccessor(former, user);
      const created = isNeeded && user !== keptDefault ? successor : undefined;
      const before = await this.#write(user.name, (existing) =>
        existing && !existing.isAdditional ? withDefaultSettings(existing, user) : (created ?? existing),
      );
      if (created === undefined) continue;
      replaced = replaced.filter(({ name }) => name !== user.name);
      if (before && !before.isAdditional) continue;
      changed("set", user.name);
      restricted = undefined;
    }
    const keepsDefault = users.some(isDefaultUser) || restricted !== undefined;
    // Written first: a bucket without users would let a gateway without settings start without logins.
    for (const user of listed) {
      const before = await this.#write(user.name, (existing) => {
        const replacesDefault = existing && hasInitialPassword(existing) && !isRestrictedDefault(existing);
        const joinsOthers = keepsDefault || !(isVacant || replacesDefault);
        return asConfigured(user, existing, { joinsOthers });
      });
      if (before?.isConfigured !== true) changed("set", user.name);
    }
    await this.#retire(replaced, changed, { restricted, definesUsers: users.length > 0 });
    await this.#endStaleAccess(changed);
  }

  /** Ends the logins of replaced users. `restricted` is a default user among them that got no successor. */
  async #retire(
    replaced: readonly User[],
    changed: Audit,
    { restricted, definesUsers }: { restricted: User | undefined; definesUsers: boolean },
  ): Promise<void> {
    const isLeftEmpty = replaced.length === (await this.list()).length;
    for (const [at, user] of replaced.entries()) {
      // On a broker without users, the next start would create the default user that this one has refused.
      const placeholder = at === 0 && isLeftEmpty && definesUsers ? disabled(user) : undefined;
      // Without its password, a restricted default user keeps its rights for a start that brings it back.
      const kept = user === restricted ? { ...user, passwordHash: "" } : placeholder;
      await this.#write(user.name, () => kept);
      if (kept === undefined || user.passwordHash !== "") changed("delete", user.name);
    }
  }

  async #endStaleAccess(changed: Audit): Promise<void> {
    for (const { name } of (await this.list()).filter((user) => withoutStaleAccess(user) !== user)) {
      await this.#write(name, (user) => user && withoutStaleAccess(user));
      changed("set", name);
    }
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

/** The record of a user that the settings define, with what was added to it at run time. */
function asConfigured(user: User, existing: User | undefined, { joinsOthers }: { joinsOthers: boolean }): User {
  const { addedTags, topicPermissions, limits, revokedVhosts } = existing?.isConfigured ? existing : user;
  const added = addedTags?.filter((tag) => !user.tags.includes(tag));
  const isAdditional = existing?.isConfigured ? existing.isAdditional : joinsOthers;
  return {
    ...user,
    tags: [...new Set([...user.tags, ...(addedTags ?? [])])],
    ...(isAdditional && { isAdditional }),
    ...(added && { addedTags: added }),
    ...(topicPermissions && { topicPermissions }),
    ...(revokedVhosts && { revokedVhosts }),
    ...(limits && { limits }),
    isConfigured: true,
  };
}

/** A configured user that has left the settings, and can no longer log in. */
function disabled({ name }: User): User {
  return { name, passwordHash: "", tags: [], permissions: [], isConfigured: true };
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
  const { isAdditional } = existing;
  return {
    ...rest,
    ...(addedTags.length > 0 && { addedTags }),
    ...(isAdditional && { isAdditional }),
    isConfigured: true,
  };
}

function keyOf(name: string): string {
  return `u.${Buffer.from(name).toString("base64url")}`;
}
