/** The starts and edits of the search over all reachable stores of users, and the access that a store gives. */
import { createHash } from "node:crypto";
import { matchesPassword } from "../../src/auth/users/passwords.ts";
import type { UserStore } from "../../src/auth/users/store.ts";
import { permissionIn, readUser, type User, withPermission } from "../../src/auth/users/user.ts";

/** A sorted list of users as JSON, in which each password stands in place of its hash. */
export type Store = string;
export const EMPTY: Store = "[]";

export interface Start {
  readonly users: readonly User[];
  readonly keptDefault?: User;
}
export interface Edit {
  readonly name: string;
  readonly update: (user: User | undefined) => User | undefined;
}
export type Step = Start | Edit;

const UNKNOWN = "unknown";
const SALT = Buffer.alloc(4);
const HASHES: ReadonlyMap<string, string> = new Map(
  ["guest", "one", "two", "edited", UNKNOWN].map((password) => [
    password,
    Buffer.concat([SALT, createHash("sha256").update(SALT).update(password).digest()]).toString("base64"),
  ]),
);
const PASSWORDS: ReadonlyMap<string, string> = new Map([...HASHES].map(([password, hash]) => [hash, password]));
const hashOf = (password: string): string => HASHES.get(password) ?? "";
export const passwordOf = (hash: string): string => hash && (PASSWORDS.get(hash) ?? UNKNOWN);

const READ_ONLY = { configure: "^$", write: "^$", read: ".*" };

function administrator(name: string, password: string): User {
  return { name, passwordHash: hashOf(password), tags: ["administrator"], permissions: "all" };
}

function defaultUser(name: string, password: string): User {
  const hasPassword = (hash: string): boolean => matchesPassword(hash, password);
  return {
    ...administrator(name, password),
    grantedVhosts: ["/"],
    followsSettings: ["password", "rights"],
    hasPassword,
  };
}

function monitor(name: string, password: string): User {
  const { grantedVhosts: _, ...user } = defaultUser(name, password);
  return { ...user, tags: ["monitoring"], permissions: [{ vhost: "/", ...READ_ONLY }] };
}

const LISTED: User = {
  name: "ops",
  passwordHash: hashOf("two"),
  tags: [],
  permissions: [{ vhost: "/", ...READ_ONLY }],
};

export const STARTS: Readonly<Record<string, Start>> = {
  "default app:one": { users: [defaultUser("app", "one")] },
  "default app:two": { users: [defaultUser("app", "two")] },
  "default app without a password": { users: [defaultUser("app", "guest")] },
  "restricted default app:one": { users: [monitor("app", "one")] },
  "restricted default app with a certificate": { users: [monitor("app", "")] },
  "default ops:two": { users: [defaultUser("ops", "two")] },
  "restricted default ops:two": { users: [monitor("ops", "two")] },
  "default guest:one": { users: [defaultUser("guest", "one")] },
  "the image's guest": { users: [{ ...administrator("guest", "guest"), grantedVhosts: ["/"], isDefault: true }] },
  "AMQP_USER app:two": { users: [administrator("app", "two")] },
  "AMQP_USER ops:two": { users: [administrator("ops", "two")] },
  "listed ops:two": { users: [LISTED] },
  "default app:one and listed ops:two": { users: [defaultUser("app", "one"), LISTED] },
  "default app:two beside definitions": { users: [], keptDefault: defaultUser("app", "two") },
  "no user": { users: [] },
};

const UPDATES: Readonly<Record<string, (user: User) => User | undefined>> = {
  untag: (user) => readUser(user.name, { tags: [] }, user),
  promote: (user) => readUser(user.name, { tags: ["administrator", "management"] }, user),
  restrict: (user) => withPermission(user, "/", READ_ONLY),
  limit: (user) => ({ ...user, limits: { "max-connections": 1 } }),
  "change the password of": (user) => readUser(user.name, { password_hash: hashOf("edited") }, user),
  "clear the password of": (user) => readUser(user.name, { password_hash: "" }, user),
  delete: () => undefined,
};

function editsOf(name: string, kinds: readonly string[]): (readonly [string, Edit])[] {
  return kinds.map((kind) => [`${kind} ${name}`, { name, update: (user) => user && UPDATES[kind]?.(user) }]);
}

const ADA: User = { ...LISTED, name: "ada", passwordHash: hashOf("edited") };

/** Only `app` is edited freely, because each further such user multiplies the stores. The others inherit its edits. */
export const STEPS: readonly (readonly [title: string, Step])[] = [
  ...Object.entries(STARTS),
  ...editsOf("app", Object.keys(UPDATES)),
  ...editsOf("ops", ["delete"]),
  ...editsOf("guest", ["delete"]),
  ...editsOf("ada", ["delete"]),
  ["add ada", { name: "ada", update: () => ADA }],
];

export function usersIn(store: Store): readonly User[] {
  return (JSON.parse(store) as User[]).map((user) => ({ ...user, passwordHash: hashOf(user.passwordHash) }));
}

export function toStore(users: readonly User[]): Store {
  const sorted = users.map((user) => {
    const fields = Object.entries({ ...user, passwordHash: passwordOf(user.passwordHash) });
    return Object.fromEntries(fields.sort(([one], [other]) => (one < other ? -1 : 1)));
  });
  return JSON.stringify(sorted);
}

/** Opens a `UserStore` of any release on a bucket in memory. `writing` is called before each write. */
export function openStore(Class: typeof UserStore, users: readonly User[], writing?: () => void): UserStore {
  const entries = new Map<string, { value: Uint8Array; revision: number }>();
  let lastRevision = 0;
  const write = async (key: string, value: Uint8Array | undefined, revision = 0): Promise<number | "conflict"> => {
    if ((entries.get(key)?.revision ?? 0) !== revision) return "conflict";
    writing?.();
    if (value === undefined) entries.delete(key);
    else entries.set(key, { value, revision: ++lastRevision });
    return lastRevision;
  };
  for (const user of users) {
    const value = Buffer.from(JSON.stringify(user));
    entries.set(`u.${Buffer.from(user.name).toString("base64url")}`, { value, revision: ++lastRevision });
  }
  const bucket = { create: write, update: write, remove: (key: string, at: number) => write(key, undefined, at) };
  const root = { users: { entries }, sync: async () => undefined, appliedEverywhere: async () => undefined };
  // Cast: the proxies of `fake` would triple the time of the search.
  return Reflect.construct(Class, [bucket, root, "gateway"]);
}

export async function applyStep(Class: typeof UserStore, users: readonly User[], step: Step): Promise<readonly User[]> {
  const store = openStore(Class, users);
  if ("users" in step) await store.configure(step.users, () => undefined, step.keptDefault);
  // The API refuses most edits of a configured user.
  else await store.change(step.name, step.update).catch(rethrowUnlessRefused);
  return await store.list();
}

function rethrowUnlessRefused(error: Error): void {
  if (error.constructor.name !== "InvalidUser") throw error;
}

export function rightsOf(user: User): readonly string[] {
  const isAdministrator = user.tags.includes("administrator");
  const rights = {
    administrator: isAdministrator,
    monitoring: isAdministrator || user.tags.includes("monitoring"),
    reads: permissionIn(user, "/")?.read === ".*",
    writes: permissionIn(user, "/")?.write === ".*",
    "other-vhosts": permissionIn(user, "other") !== undefined,
  };
  const granted = Object.entries(rights).flatMap(([right, isGranted]) => (isGranted ? [right] : []));
  return granted.length > 0 && user.limits === undefined ? [...granted, "unlimited"] : granted;
}

/**
 * Lists each right of each login, as in `app:one writes`. A token that names a stored user has the rights of a
 * certificate.
 */
export function accessOf(users: readonly User[]): readonly string[] {
  return users.flatMap((user) => {
    const password = passwordOf(user.passwordHash);
    const secrets = password === "" || password === UNKNOWN ? ["certificate"] : ["certificate", password];
    return secrets.flatMap((secret) => rightsOf(user).map((right) => `${user.name}:${secret} ${right}`));
  });
}

/** Visits every store that `next` reaches from `seeds`. Returns each with the shortest history that leads to it. */
export async function explore(
  seeds: Iterable<Store>,
  next: (store: Store, history: string) => Promise<readonly (readonly User[])[]>,
): Promise<ReadonlyMap<Store, string>> {
  const histories = new Map<Store, string>();
  for (const seed of seeds) {
    if (histories.has(seed)) continue;
    histories.set(seed, seed);
    const pending = [seed];
    for (const store of pending) {
      const history = histories.get(store) ?? "";
      for (const [at, users] of (await next(store, history)).entries()) {
        const result = toStore(users);
        if (histories.has(result)) continue;
        histories.set(result, `${history} → ${STEPS[at]?.[0]}`);
        pending.push(result);
      }
    }
  }
  return histories;
}

/** What the previous release does. */
export interface Recording {
  readonly release: string;
  /** The stores that it can leave. */
  readonly stores: readonly Store[];
  /** The different results of {@link accessOf}. */
  readonly accesses: readonly (readonly string[])[];
  /** For each store, the index in `accesses` of the result of each step. */
  readonly results: Readonly<Record<Store, readonly number[]>>;
}

export const RECORDING: URL = new URL("search.json.br", import.meta.url);
