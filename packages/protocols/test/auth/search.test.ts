// Applies every kind of start and edit to every reachable store of users, including those that the previous release can
// leave.
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import { beforeAll, expect, it } from "vitest";
import { isDefaultUser, lacksPassword, withFormerRights } from "../../src/auth/users/default-user.ts";
import { UserStore } from "../../src/auth/users/store.ts";
import type { User } from "../../src/auth/users/user.ts";
import * as search from "./search.ts";
import { accessOf, passwordOf, rightsOf } from "./search.ts";

interface Transition {
  readonly before: readonly User[];
  readonly after: readonly User[];
  /** The users of the settings. Undefined for an edit. */
  readonly wanted: readonly User[] | undefined;
  readonly access: readonly string[];
  /** The access after the same step in the previous release. */
  readonly previous: readonly string[];
}

const named = (users: readonly User[], { name }: User): User | undefined => users.find((user) => user.name === name);
const hasRealPassword = (user: User): boolean => !["", "guest"].includes(passwordOf(user.passwordHash));
const isAdministratorLogin = (access: string): boolean =>
  access.endsWith(" administrator") && !access.includes(":certificate");

/** The configured users whose name and real password the default user of the settings repeats. */
function repeated({ before, wanted = [] }: Transition): readonly User[] {
  return before.filter((user) => {
    const namesake = named(wanted.filter(isDefaultUser), user);
    return user.isConfigured && hasRealPassword(user) && namesake?.passwordHash === user.passwordHash;
  });
}

/** The default users of the settings that have a real password, and whose name only a placeholder held. */
function freed({ before, wanted = [] }: Transition): readonly User[] {
  return wanted.filter((user) => {
    const held = named(before, user);
    const isPlaceholder = held?.isConfigured && held.passwordHash === "" && rightsOf(held).length === 0;
    return isDefaultUser(user) && hasRealPassword(user) && isPlaceholder;
  });
}

/** Each law returns whether a step keeps it. */
const LAWS: Readonly<Record<string, (transition: Transition) => boolean>> = {
  "a default user whose password a start has ended has no right by certificate or token": ({ after, wanted }) =>
    wanted === undefined ||
    after.filter(lacksPassword).every((user) => named(wanted, user)?.passwordHash === "" || !rightsOf(user).length),

  "only a password gives a revoked user its rights again": ({ before, after, wanted }) =>
    wanted !== undefined ||
    before
      .filter((user) => lacksPassword(user) && user.formerRights !== undefined)
      .flatMap((user) => named(after, user) ?? [])
      .every((user) => user.passwordHash !== "" || rightsOf(user).length === 0),

  "a default user under a new name has no more rights than its settings": ({ before, after, wanted = [] }) =>
    wanted
      .filter((user) => isDefaultUser(user) && named(before, user) === undefined)
      .every((user) => accessOf(after.filter(({ name }) => name === user.name)).every(isIn(accessOf([user])))),

  "a configured user stays if the default user's settings repeat its name and password": (transition) =>
    repeated(transition).every((user) => named(transition.after, user)?.passwordHash === user.passwordHash),

  "otherwise the password of a configured user ends with its setting": ({ before, after, wanted }) =>
    wanted === undefined ||
    // Nothing in the settings asks for logins then, and the image's guest replaces nobody.
    wanted.some((user) => user.isDefault) ||
    before
      .filter((user) => user.isConfigured && hasRealPassword(user))
      .every((user) => hasLogin(wanted, user) || !hasLogin(after, user)),

  // As in RabbitMQ, a default user is created only where no other user exists.
  "a placeholder alone locks out no default user with a real password": (transition) =>
    transition.before.length > 1 || freed(transition).every((user) => hasLogin(transition.after, user)),

  "no step admits more than in the previous release, except for a login that the settings repeat or free": (
    transition,
  ) => {
    const { access, previous, wanted = [] } = transition;
    const kept = repeated(transition);
    // Such a login keeps its rights, and gets those that the settings spell out.
    const spelled = wanted.filter((user) => named(kept, user) !== undefined && user.permissions !== "all");
    return access.every(isIn([...previous, ...accessOf([...kept, ...spelled, ...freed(transition)])]));
  },

  "the last administrator goes only if the settings define none with a real password": (transition) => {
    const { access, previous, wanted } = transition;
    if (access.some(isAdministratorLogin) || !previous.some(isAdministratorLogin)) return true;
    return wanted !== undefined && !accessOf(wanted.filter(hasRealPassword)).some(isAdministratorLogin);
  },
};

function isIn(list: readonly string[]): (item: string) => boolean {
  return (item) => list.includes(item);
}

function hasLogin(users: readonly User[], user: User): boolean {
  return named(users, user)?.passwordHash === user.passwordHash;
}

const INTERRUPTED = "a start that follows an interrupted one, or runs beside it, leaves the same users";
const REPEATED =
  "a second start with the same settings changes nothing, or only a user without a password that holds the place";

/** The first histories that break each law. */
const faults = new Map<string, string[]>();
let recording: search.Recording;
let reached: ReadonlyMap<search.Store, string>;

function report(law: string, history: string): void {
  const known = faults.get(law) ?? [];
  if (known.length < 4) faults.set(law, [...known, history]);
}

/** Runs a start, and then runs it again from each store that it passes through. */
async function runStart(before: readonly User[], start: search.Start, history: string): Promise<readonly User[]> {
  const passed: (readonly User[])[] = [];
  const names = ["ada", "app", "guest", "ops"];
  const store: UserStore = search.openStore(UserStore, before, () =>
    passed.push(names.flatMap((name) => store.cached(name) ?? [])),
  );
  await store.configure(start.users, () => undefined, start.keptDefault);
  const after = await store.list();
  if (passed.length === 0) return after;
  for (const users of passed.slice(1)) {
    const finished = await search.applyStep(UserStore, users, start);
    if (search.toStore(finished) !== search.toStore(after)) report(INTERRUPTED, history);
  }
  const again = await search.applyStep(UserStore, after, start);
  const isPlaceHeld = [after, again].every((users) => users.length === 1 && users[0]?.passwordHash === "");
  const isUnchanged = search.toStore(again) === search.toStore(after);
  if (!isUnchanged && !(isPlaceHeld && after[0]?.isConfigured)) report(REPEATED, history);
  return after;
}

beforeAll(async () => {
  recording = JSON.parse(brotliDecompressSync(readFileSync(search.RECORDING)).toString());
  reached = await search.explore(recording.stores, async (store, history) => {
    const before = search.usersIn(store);
    const recorded = recording.results[search.toStore(before.map(withFormerRights))];
    if (recorded === undefined) throw new Error(`run record-search.ts, because this store is new: ${history}`);
    const results: (readonly User[])[] = [];
    for (const [at, [title, step]] of search.STEPS.entries()) {
      const isStart = "users" in step;
      const path = `${history} → ${title}`;
      const after = await (isStart ? runStart(before, step, path) : search.applyStep(UserStore, before, step));
      const wanted = isStart ? [...step.users, ...(step.keptDefault ? [step.keptDefault] : [])] : undefined;
      const previous = recording.accesses[recorded[at] ?? -1] ?? [];
      const transition = { before, after, wanted, access: accessOf(after), previous };
      for (const [law, holds] of Object.entries(LAWS)) if (!holds(transition)) report(law, path);
      results.push(after);
    }
    return results;
  });
});

it("reaches the stores of the previous release, and revoked users", () => {
  expect(reached.size).toBeGreaterThan(recording.stores.length);
  expect([...reached.keys()].some((store) => store.includes("formerRights"))).toBe(true);
});

it.for([...Object.keys(LAWS), INTERRUPTED, REPEATED])("%s", (law) => {
  expect(faults.get(law) ?? []).toEqual([]);
});
