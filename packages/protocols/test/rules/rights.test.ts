// The rights that each operation of a virtual host needs under the RabbitMQ profile.

import { setTimeout as sleep } from "node:timers/promises";
import type { LocalVirtualHost } from "@amqp/core";
import type { Client, QueueSpec, Route } from "@amqp/core/ports";
import { fake } from "@amqp/harness/fake.ts";
import { describe, expect, it, vi } from "vitest";
import { GuardedVirtualHost } from "../../src/auth/users/guarded-virtual-host.ts";
import { Rights } from "../../src/auth/users/rights.ts";
import type { User } from "../../src/auth/users/user.ts";

/** Arguments that the guard only passes on. */
const client = fake<Client>({});
const ALL = ["configure", "write", "read"].flatMap((right) =>
  ["q", "x", "y", "amq.default"].map((name) => `${right} ${name}`),
);

/** `grants` are a right and a name each, such as `read q`. */
function rightsOf(grants: readonly string[], more: Partial<User> = {}): Rights {
  const pattern = (right: string) =>
    `^(${grants.flatMap((grant) => (grant.startsWith(right) ? [grant.split(" ")[1]] : [])).join("|")})$`;
  const permission = { vhost: "v", configure: pattern("configure"), write: pattern("write"), read: pattern("read") };
  return Rights.of({ name: "u.1", passwordHash: "", tags: [], permissions: [permission], ...more }, "v") as Rights;
}

/**
 * A guard before a virtual host that records its calls. `existing` is the type of every exchange, and makes every queue
 * exist.
 */
function guardOf(rights: Rights, existing?: string) {
  const calls: string[] = [];
  const fixed = {
    holdsLease: true,
    sync() {},
    exchangeType: () => existing,
    describeQueue: () => existing,
  };
  const host = new Proxy(fixed, {
    get: (known, name: keyof typeof fixed) =>
      name in known ? known[name] : () => calls.push(name) && { done: 1, async cancel() {}, close() {} },
    // Cast: the proxy has every method, and records any call that the guard lets through.
  }) as never;
  return { calls, guard: new GuardedVirtualHost({ host, root: host, leaseTimeoutMs: 0, usage: fake({}) }, rights) };
}

type Operation = (guard: GuardedVirtualHost) => unknown;

async function isPermitted(operation: Operation, rights: Rights, existing?: string): Promise<boolean> {
  const { guard, calls } = guardOf(rights, existing);
  await operation(guard);
  return calls.length > 0;
}

const route = (exchange: string, more = {}) =>
  fake<Route>({ exchange, exchangeKind: "topic", routingKey: "k", isDelaying: undefined, subject: "", ...more });
const sink = { published() {} };
const binding = { queue: "q", exchange: "x", key: "k", arguments: "" };
const exchangeBinding = { destination: "y", source: "x", key: "k", arguments: "" };
const deadLettering = (exchange: string) => fake<QueueSpec>({ name: "q", policy: { deadLetter: { exchange } } });
const subscriber = { deliver() {}, cancelled() {} };

const OPERATIONS = {
  "declaring an exchange": ["configure x", (guard) => guard.declareExchange(fake({ name: "x", alternate: undefined }))],
  "declaring an exchange with an alternate": [
    "configure x, write y, read x",
    (guard) => guard.declareExchange(fake({ name: "x", alternate: "y" })),
  ],
  "deleting an exchange": ["configure x", (guard) => guard.deleteExchange("x", fake({}))],
  "declaring a queue": ["configure q", (guard) => guard.declareQueue(client, fake({ name: "q", policy: undefined }))],
  "declaring a queue with dead letters": [
    "configure q, write x, read q",
    (guard) => guard.declareQueue(client, deadLettering("x")),
  ],
  "declaring a queue with dead letters for the default exchange": [
    "configure q, write amq.default, read q",
    (guard) => guard.declareQueue(client, deadLettering("")),
  ],
  "deleting a queue": ["configure q", (guard) => guard.deleteQueue(client, "q", fake({}))],
  purging: ["read q", (guard) => guard.purgeQueue(client, "q")],
  pausing: ["configure q", (guard) => guard.setPaused(client, "q", { isPaused: true })],
  binding: ["write q, read x", (guard) => guard.bind(client, [binding])],
  unbinding: ["write q, read x", (guard) => guard.unbind(client, binding)],
  "binding an exchange": ["write y, read x", (guard) => guard.changeExchangeBinding("bind", exchangeBinding)],
  publishing: ["write x", (guard) => guard.publish(route("x"), Buffer.of(), [], sink, 0)],
  "sending to a queue": ["write amq.default", (guard) => guard.publish(route(""), Buffer.of(), [], sink, 0)],
  "publishing on several routes": [
    "write x, write y",
    (guard) => guard.publishToAll([route("x"), route("y")], Buffer.of(), [], sink, 0),
  ],
  committing: [
    "write x, write y",
    (guard) =>
      guard.commit(
        fake([
          { route: route("x"), others: undefined },
          { route: route("y"), others: undefined },
        ]),
        [],
      ),
  ],
  getting: ["read q", (guard) => guard.get(client, "q", fake({}))],
  consuming: ["read q", (guard) => guard.subscribe(client, "q", subscriber, fake({}))],
  browsing: ["read q", (guard) => guard.browse(client, "q")],
  "watching an exchange": ["read x", (guard) => guard.watch("x", "k", fake({}))],
  "listing delayed messages": ["read x", (guard) => guard.readDelayed(fake({ kind: "exchange", name: "x" }))],
} satisfies Record<string, [string, Operation]>;

const operationOf = (name: keyof typeof OPERATIONS): Operation => OPERATIONS[name][1];

async function where<T>(candidates: readonly T[], holds: (each: T) => Promise<boolean>): Promise<T[]> {
  const results = await Promise.all(candidates.map(holds));
  return candidates.filter((_, index) => results[index]);
}

it.for(Object.entries(OPERATIONS).map(([name, row]) => [name, ...row] as const))(
  "%s needs exactly: %s",
  async ([, needs, operation]) => {
    const without = (grant: string) => rightsOf(ALL.filter((each) => each !== grant));
    const needed = await where(ALL, async (grant) => !(await isPermitted(operation, without(grant))));
    expect(needed.join(", ")).toBe(needs);
    expect(await isPermitted(operation, rightsOf(needed))).toBe(true);
  },
);

it.for<[string, Operation]>([
  ["q", (guard) => guard.checkQueue(client, "q")],
  ["x", (guard) => guard.checkExchange("x")],
])("a passive declaration of %s needs any one right on it", async ([name, operation]) => {
  const enough = await where(ALL, (grant) => isPermitted(operation, rightsOf([grant])));
  expect(enough).toEqual([`configure ${name}`, `write ${name}`, `read ${name}`]);
});

it("checks a dead-letter or alternate exchange only when its source is created", async () => {
  for (const name of ["declaring a queue with dead letters", "declaring an exchange with an alternate"] as const)
    expect(await isPermitted(operationOf(name), rightsOf(["configure q", "configure x"]), "direct")).toBe(true);
});

it("checks a server-named queue by a name of its form", async () => {
  const operation: Operation = (guard) =>
    guard.declareQueue(client, fake({ name: "", namePrefix: undefined, nameSuffix: undefined, policy: undefined }));
  expect(await isPermitted(operation, rightsOf(["configure amq\\.gen-.+"]))).toBe(true);
  expect(await isPermitted(operation, rightsOf(ALL))).toBe(false);
});

it.for<[string, Operation]>([
  ["changing settings", (guard) => guard.changeSettings(fake({}))],
  ["purging delayed messages", (guard) => guard.purgeDelayed()],
])("%s needs the tag administrator", async ([, operation]) => {
  const tags = ["management", "policymaker", "monitoring", "administrator"];
  expect(await where(tags, (tag) => isPermitted(operation, rightsOf(ALL, { tags: [tag] })))).toEqual(["administrator"]);
});

it.for([
  ["u.1", [], true],
  ["other", ["administrator"], false],
  ["other", ["impersonator"], true],
] as const)("the user id %s, with the tags %j, is permitted: %s", ([id, tags, expected]) => {
  expect(guardOf(rightsOf([], { tags })).guard.checkUserId(id) === undefined).toBe(expected);
});

describe("topic permissions", () => {
  const withTopic = (write: string, read: string, vhost = "v") =>
    rightsOf(ALL, { topicPermissions: [{ vhost, exchange: "x", write, read }] });
  const refused = async (rights: Rights, type: string) => {
    const names = Object.keys(OPERATIONS) as (keyof typeof OPERATIONS)[];
    return await where(names, async (name) => !(await isPermitted(operationOf(name), rights, type)));
  };

  it("limit the routing keys of publishes, and the keys of bindings", async () => {
    expect(await refused(withTopic("^no", "^k"), "topic")).toEqual([
      "publishing",
      "publishing on several routes",
      "committing",
    ]);
    expect(await refused(withTopic("^k", "^no"), "topic")).toEqual([
      "binding",
      "unbinding",
      "binding an exchange",
      "watching an exchange",
    ]);
  });

  it("apply only to a topic exchange, in their own virtual host", async () => {
    expect(await refused(withTopic("^no", "^no", "elsewhere"), "topic")).toEqual([]);
    expect(await isPermitted(operationOf("binding"), withTopic("^no", "^no"), "direct")).toBe(true);
    for (const other of [{ exchangeKind: "direct" }, { isDelaying: true }])
      expect(guardOf(withTopic("^no", "^no")).guard.checkRoute(route("x", other))).toBeUndefined();
  });

  it.for(["write", "read"] as const)("expand {username} and {vhost} as plain text in the %s pattern", (right) => {
    const rights = withTopic("^{vhost}-{username}$", "^{vhost}-{username}$");
    expect(["v-u.1", "v-ux1"].map((key) => rights.checkTopic(right, "x", key)?.code)).toEqual([undefined, 403]);
  });
});

describe("a change of rights", () => {
  it("applies to a route that was permitted before", () => {
    const [{ guard }, same] = [guardOf(rightsOf(ALL)), route("x")];
    expect(guard.checkRoute(same)).toBeUndefined();
    guard.update(rightsOf([]));
    for (let round = 0; round < 2; round++) expect(guard.checkRoute(same)).toMatchObject({ code: 403 });
  });

  const READERS = {
    consuming: (guard, ended) =>
      guard.subscribe(client, "q", { ...subscriber, withdrawn: ({ text }) => ended(text) }, fake({})),
    browsing: async (guard, ended) => {
      const browser = await guard.browse(client, "q");
      if ("withdrawn" in browser) void browser.withdrawn?.then(({ text }) => ended(text));
      return browser;
    },
    "watching an exchange": (guard, ended) =>
      guard.watch("x", "k", fake({ failed: ({ message }: Error) => ended(message) })),
  } satisfies Record<string, (guard: GuardedVirtualHost, ended: (text: string) => void) => Promise<unknown>>;

  it.for(Object.entries(READERS))("ends %s while that lasts", async ([, open]) => {
    const { guard } = guardOf(rightsOf(ALL));
    const ends: string[] = [];
    const closed = (await open(guard, () => ends.push("closed before"))) as { cancel?(): void; close(): void };
    (closed.cancel ?? closed.close)();
    await open(guard, (text) => ends.push(text));
    guard.update(rightsOf(["read q", "read x"]));
    await sleep(0);
    expect(ends).toEqual([]);
    for (let round = 0; round < 2; round++) guard.update(rightsOf([]));
    await sleep(0);
    expect(ends).toEqual([expect.stringContaining("read access")]);
  });
});

it("makes the bindings before the first forbidden one", async () => {
  const { guard } = guardOf(rightsOf(["write q", "read x"]));
  expect(await guard.bind(client, [binding, { ...binding, exchange: "y" }])).toMatchObject({
    done: 1,
    refusal: { text: "read access to exchange 'y' in vhost 'v' refused for user 'u.1'" },
  });
});

it("gives a user no rights in a virtual host without a permission", () => {
  expect(Rights.of(rightsOf(ALL).user, "other")).toBeUndefined();
});

describe("without a lease", () => {
  function lapsedGuard(leaseTimeoutMs: number) {
    const restored = Promise.withResolvers<boolean>();
    const lease = { isHeld: false, checks: 0, restore: () => restored.resolve(true) };
    const host = fake<LocalVirtualHost>({
      get holdsLease() {
        lease.checks++;
        return lease.isHeld;
      },
      leaseRestored: () => restored.promise,
      deleteExchange: async () => undefined,
    });
    return {
      lease,
      guard: new GuardedVirtualHost({ host, root: host, leaseTimeoutMs, usage: fake({}) }, rightsOf(ALL)),
    };
  }

  it("an operation waits for the next one, and does not poll", async () => {
    const { lease, guard } = lapsedGuard(60_000);
    const deleted = guard.deleteExchange("x", fake({}));
    const { checks } = lease;
    await sleep(100);
    expect(lease.checks).toBe(checks);
    lease.isHeld = true;
    lease.restore();
    expect(await deleted).toBeUndefined();
  });

  it("an operation fails if none comes in time", async () => {
    await expect(lapsedGuard(20).guard.deleteExchange("x", fake({}))).rejects.toThrow("rights are unknown");
  });
});

it("passes the options of a browser's read on", async () => {
  const read = vi.fn(async () => []);
  const host = fake<LocalVirtualHost>({ holdsLease: true, browse: async () => ({ read }) });
  const guard = new GuardedVirtualHost({ host, root: host, leaseTimeoutMs: 0, usage: fake({}) }, rightsOf(ALL));
  const browser = await guard.browse(client, "q");
  if ("read" in browser) await browser.read(1, { withExpired: true });
  expect(read).toHaveBeenCalledWith(1, { withExpired: true });
});
