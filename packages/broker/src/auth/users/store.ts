/** Stores users in the topology's bucket, under `u.<name in base64url>`, and follows the changes of other processes. */
import { isDeepStrictEqual } from "node:util";
import type { Bucket, Watch } from "@amqp/topology";
import { InvalidUser, type User } from "./user.ts";

/** The users of a broker. Every read includes the changes that any process has completed. */
export interface Users {
  /** Sorted by name. */
  list(): Promise<readonly User[]>;
  find(name: string): Promise<User | undefined>;
  /**
   * Stores the result of `update`, which may be called again after a concurrent change; undefined deletes the user.
   * Resolves to the previous record.
   * @throws InvalidUser
   */
  change(name: string, update: (existing: User | undefined) => User | undefined): Promise<User | undefined>;
}

export class UserStore implements Users {
  /** Called after each change of {@link cached}. */
  changed: () => void = () => undefined;
  readonly #bucket: Bucket;
  readonly #records: Map<string, { readonly user: User; readonly revision: number }> = new Map();
  #watch: Watch | undefined;

  private constructor(bucket: Bucket) {
    this.#bucket = bucket;
  }

  static async open(bucket: Bucket, lost: (error: Error) => void): Promise<UserStore> {
    const store = new UserStore(bucket.within("u."));
    store.#watch = await store.#bucket.watch({
      entry: ({ key, value, revision }) => {
        if (value === undefined) store.#records.delete(key);
        else store.#records.set(key, { user: JSON.parse(Buffer.from(value).toString()), revision });
        store.changed();
      },
      lost,
    });
    return store;
  }

  async close(): Promise<void> {
    await this.#watch?.stop();
  }

  cached(name: string): User | undefined {
    return this.#records.get(keyOf(name))?.user;
  }

  async list(): Promise<readonly User[]> {
    await this.#sync();
    return [...this.#records.values()].map(({ user }) => user).sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async find(name: string): Promise<User | undefined> {
    await this.#sync();
    return this.cached(name);
  }

  change(name: string, update: (existing: User | undefined) => User | undefined): Promise<User | undefined> {
    return this.#write(name, (existing) => {
      if (existing?.isConfigured)
        throw new InvalidUser(`the gateway's settings define the user ${name}: change it there`);
      return update(existing);
    });
  }

  /** Replaces the users that the settings of an earlier start defined. */
  async configure(users: readonly User[]): Promise<void> {
    for (const { name, isConfigured } of await this.list())
      if (isConfigured && !users.some((user) => user.name === name)) await this.#write(name, () => undefined);
    for (const user of users) await this.#write(user.name, () => ({ ...user, isConfigured: true }));
  }

  async #write(name: string, update: (existing: User | undefined) => User | undefined): Promise<User | undefined> {
    const key = keyOf(name);
    for (;;) {
      await this.#sync();
      const { user: existing, revision = 0 } = this.#records.get(key) ?? {};
      const user = update(existing);
      if (isDeepStrictEqual(user, existing)) return existing;
      const value = user && Buffer.from(JSON.stringify(user));
      const written = await (value === undefined
        ? this.#bucket.remove(key, revision)
        : existing === undefined
          ? this.#bucket.create(key, value)
          : this.#bucket.update(key, value, revision));
      if (written === "conflict") continue;
      await this.#watch?.caughtUp(written);
      return existing;
    }
  }

  async #sync(): Promise<void> {
    await this.#watch?.caughtUp(await this.#bucket.lastRevision());
  }
}

function keyOf(name: string): string {
  return Buffer.from(name).toString("base64url");
}
