// A login keeps its identity and its limits, also during concurrent requests and after a change of its rights.

import { randomUUID } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { fake, real } from "@amqp/harness/fake.ts";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Handshake } from "../../src/amqp091/handshake.ts";
import { JwtAuthenticator } from "../../src/auth/jwt.ts";
import { UsersAuthenticator } from "../../src/auth/users/authenticator.ts";
import { checkEnforceable, unenforceable } from "../../src/auth/users/enforcement.ts";
import { GuardedVirtualHost } from "../../src/auth/users/guarded-virtual-host.ts";
import { Rights } from "../../src/auth/users/rights.ts";
import { UserStore } from "../../src/auth/users/store.ts";
import { Usage } from "../../src/auth/users/usage.ts";
import { DEFAULT_LIMITS } from "../../src/server/limits.ts";
import { certificateUser, Login, TOO_MANY_FAILED } from "../../src/server/login.ts";
import { Quota } from "../../src/server/quota.ts";
import { quietVerbs } from "../amqp091/rig.ts";

it.for([
  ["ada@shop", { expiresAt: 7 }],
  ["bob@shop", { refused: "the new token belongs to another user" }],
  ["ada@bank", { refused: "the new token belongs to another organization" }],
  ["forged", { refused: "bad signature" }],
] as const)("the renewal of ada@shop with the token %s", async ([secret, expected]) => {
  const read = async (token: string) => {
    const [user, org] = token.split("@");
    return org === undefined ? { refused: "bad signature" } : { user, namespace: { org }, expiresAt: 7 };
  };
  const tenant = { close: async () => undefined, ended: new Promise(vi.fn()), virtualHost: {} };
  const authenticator = new JwtAuthenticator(fake({ read }), async () => fake(tenant), fake({}));
  onTestFinished(() => authenticator.close());
  const user = await authenticator.authenticate(fake({ password: "ada@shop" }));
  if ("refused" in user) throw new Error(user.refused);
  expect(await user.renew?.(secret)).toEqual(expected);
  user.leave();
});

describe("a connection's limit", () => {
  const fail = () => Promise.reject(new Error("away"));

  it.for<[string, (quota: Quota) => Promise<unknown>]>([
    ["consumers", (quota) => quota.admitConsumer(fail)],
    ["queues", (quota) => quota.declareQueue(fake({}), fake({ name: "" }))],
    [
      "bindings",
      async (quota) =>
        (await quota.bind(fake({}), [{ queue: "q", exchange: "x", key: randomUUID(), arguments: "" }])).refusal,
    ],
  ])("of %s counts a request until it has failed", async ([limit, request]) => {
    const host = { ...quietVerbs(), declareQueue: fail, bind: fail };
    const quota = new Quota({ ...DEFAULT_LIMITS, [limit]: 1 }, () => host, { consumers: 0 });
    for (const _ of [1, 2])
      expect(await Promise.allSettled([request(quota), request(quota)])).toMatchObject([
        { status: "rejected" },
        { value: { name: "too-many" } },
      ]);
  });
});

describe("a login", () => {
  const CREDENTIALS = { mechanism: "PLAIN", user: "ada", password: "secret", peer: "192.0.2.1:1" };

  function loginOf(fields: object = {}) {
    const virtualHost = { join: vi.fn(), leave: vi.fn() };
    const user = {
      virtualHost,
      user: "ada",
      vhosts: [],
      leave: vi.fn(),
      expiresAt: undefined,
      isRefusedIn: undefined,
      ...fields,
    };
    const authenticator = { authenticate: async () => user, serviceBusHost: virtualHost, acceptsAnonymous: undefined };
    const services = {
      authenticator,
      limits: DEFAULT_LIMITS,
      loginDelay: vi.fn().mockReturnValue(0),
      loginFailed: vi.fn(),
      certificateLogin: undefined,
    };
    const fail = vi.fn();
    const login = new Login(fake(services), fake({ fail }));
    onTestFinished(() => login.leave());
    return { login, user, services, fail };
  }

  it("is refused after too many failures, even with the right password", async () => {
    const { login, services } = loginOf();
    services.loginDelay.mockReturnValue(undefined);
    expect(await login.authenticate(CREDENTIALS)).toBe(TOO_MANY_FAILED);
  });

  it.for([true, false])("with a wrong password reaches only Service Bus, and only with a key (%s)", async (isKey) => {
    const { login, services } = loginOf({ refused: "wrong" });
    expect((await login.authenticate(CREDENTIALS, async () => isKey))?.refused).toBe(isKey ? undefined : "wrong");
    expect(login.isServiceBusOnly).toBe(isKey);
    expect(services.loginFailed).toHaveBeenCalledTimes(isKey ? 0 : 1);
  });

  it("of a user without permissions reaches no virtual host", async () => {
    const { login } = loginOf({ record: {}, enter: async () => undefined });
    login.admitToServiceBus();
    await login.tryUser(CREDENTIALS, "/");
    expect(login.isServiceBusOnly).toBe(true);
    await login.authenticate(CREDENTIALS);
    expect(await login.enter("/")).toBe(false);
    expect(() => login.virtualHost).toThrow("not logged in");
  });

  it("is released if its client has left meanwhile", async () => {
    const { login, user } = loginOf();
    const answer = login.authenticate(CREDENTIALS);
    login.leave();
    expect(await answer).toHaveProperty("refused");
    expect(user.leave).toHaveBeenCalledOnce();
  });

  it.for([
    [{ refused: "forged" }, 1_000],
    [{ expiresAt: 500 }, 500],
    [{ expiresAt: 2 ** 32 }, 2 ** 32],
  ] as const)("that is renewed with %j ends at %i", async ([renewed, end]) => {
    const { login, fail } = loginOf({ expiresAt: 1_000, renew: async () => renewed });
    vi.useFakeTimers({ now: 0 });
    onTestFinished(() => void vi.useRealTimers());
    await login.authenticate(CREDENTIALS);
    await login.renew("token");
    vi.advanceTimersByTime(end - 1);
    expect(fail).not.toHaveBeenCalled();
    vi.advanceTimersByTime(1);
    expect(fail.mock.calls).toMatchObject([[{ name: "login-expired" }]]);
  });

  it("by certificate needs its setting where users have passwords", () => {
    expect(
      certificateUser(fake(loginOf().services), fake({ certificateName: "ada", certificate: undefined })),
    ).toBeUndefined();
  });
});

describe("a restricted user", () => {
  const rightsOn = (pattern: string) =>
    Rights.of(
      {
        name: "ada",
        passwordHash: "",
        tags: [],
        permissions: [{ vhost: "/", configure: pattern, write: pattern, read: pattern }],
      },
      "/",
    ) as Rights;
  const [own, other] = ["own", "other"].map((exchange) => ({
    exchange,
    routingKey: "key",
    exchangeKind: "direct" as const,
  })) as [never, never];
  const EMPTY = Buffer.of();

  function guarded({ holdsLease = true } = {}) {
    const reached = vi.fn();
    const reader = {
      close: vi.fn(),
      cancel: vi.fn(async () => undefined),
      read: reached,
      remove: reached,
      removeLooping: reached,
      activity: undefined,
    };
    const open = async () => reader;
    const host = {
      publish: reached,
      publishToAll: reached,
      commit: reached,
      subscribe: open,
      browse: open,
      watch: open,
      hasCapacity: false,
    };
    const root = { holdsLease, leaseRestored: nextTurn };
    return {
      user: new GuardedVirtualHost(fake({ host, root, leaseTimeoutMs: 0, usage: {} }), rightsOn("^own$")),
      reached,
      reader,
    };
  }

  const publish = (user: GuardedVirtualHost) =>
    new Promise((resolve) => user.publish(own, EMPTY, [], { published: (_, outcome) => resolve(outcome) }, 1));

  it("cannot act while a lapsed lease may hide a change of rights", async () => {
    const { user, reached } = guarded({ holdsLease: false });
    const outcome = publish(user);
    expect(reached, "the publish").not.toHaveBeenCalled();
    expect(await outcome).toBe("unknown");
    for (const act of [
      () => user.commit([], []),
      () => user.purgeQueue(fake({}), "own"),
      () => user.browse(fake({}), "own"),
      () => user.mayRead("queue", "own"),
    ])
      await expect(act()).rejects.toThrow("without a lease");
    expect(reached).not.toHaveBeenCalled();
  });

  it("needs the right to each route of a message", async () => {
    const { user, reached } = guarded();
    expect(
      await user.commit(
        fake([
          { route: own, others: undefined },
          { route: own, others: [other] },
        ]),
        [],
      ),
    ).toBe("denied");
    user.publishToAll([own, other], EMPTY, [], { published: vi.fn() }, 1);
    expect(reached).not.toHaveBeenCalled();
  });

  it("cannot change settings, or touch the delayed messages of others", async () => {
    const { user } = guarded();
    for (const answer of [
      user.changeSettings(fake({})),
      user.purgeDelayed(),
      user.readDelayed(fake({ kind: "queue", name: "other" })),
    ])
      expect(await answer).toMatchObject({ kind: "refusal" });
  });

  it("loses cached routes, browsers, traces and starting consumers together with the right", async () => {
    const { user, reached, reader } = guarded();
    expect(user.checkRoute(own)).toBeUndefined();
    const browser = await user.browse(fake({}), "own");
    if (!("read" in browser)) throw new Error(browser.text);
    await user.watch("own", "#", { received: vi.fn(), failed: vi.fn() });
    const subscribing = user.subscribe(fake({}), "own", { deliver: vi.fn(), cancelled: vi.fn() }, fake({}));
    user.update(rightsOn("^other$"));
    await Promise.all([
      subscribing,
      browser.read(1),
      browser.take("own", [1]),
      browser.removeLooping(fake({}), /* isDiscard */ true),
    ]);
    expect(await publish(user)).toBe("denied");
    expect(reached).not.toHaveBeenCalled();
    for (const end of [reader.close, reader.cancel]) expect(end).toHaveBeenCalledOnce();
  });
});

it.for([
  [{ "max-connections": 3, "max-channels": 5 }, undefined, undefined],
  [{ "max-connections": 2 }, undefined, "too-many-of-user"],
  [{ "max-connections": 0 }, undefined, "too-many-of-user"],
  [{ "max-channels": 4, "max-connections": undefined }, undefined, "too-many-channels"],
  [{ "max-connections": 3 }, { name: "too-many-connections" }, "too-many-connections"],
] as const)(
  "a user's limits %j count all gateways, beside the virtual host's refusal %j",
  async ([limits, ofHost, refusal]) => {
    const items = ["ada", "bob"].map((user) => ({ user, connections: 1, channels: 2, source: "" }));
    const usage = new Usage(fake({ shared: async () => ({ items }), share: () => undefined }));
    usage.add("ada", fake({ channels: 2 }));
    const checks = usage.limitsOf(() => fake({ name: "ada", limits }), {
      countElsewhere: vi.fn(),
      checkConnection: () => fake(ofHost),
    });
    await checks.countElsewhere();
    expect((checks.checkConnection() ?? checks.checkChannel?.())?.name).toBe(refusal);
  },
);

describe("a stored user", () => {
  const ALL = { vhost: "/", configure: ".*", write: ".*", read: ".*" };
  const ADA = { name: "ada", passwordHash: "", tags: ["management"], permissions: [ALL] };

  /** Logs in as `record`, which has become `current` when the virtual host is open. */
  async function enter(record: object, current: object | undefined, enforcer: UserStore["enforcer"]) {
    const store = { find: async () => real(record), cached: () => current && real(current), enforcer };
    const hosts = { open: async () => ({ resource: { virtualHost: {} } }) };
    const user = await new UsersAuthenticator(fake({ users: {} }), fake(store), fake(hosts)).authenticate(
      fake({
        user: "ada",
        isCertified: true,
        password: "",
        aliases: undefined,
        allowsStale: undefined,
      }),
    );
    if ("refused" in user) throw new Error(user.refused);
    return await user.enter?.("/");
  }

  it.for([
    ["none", { permissions: [{ ...ALL, read: "^q$" }] }],
    ["callout", { permissions: [{ ...ALL, write: "a+b" }] }],
    ["callout", { topicPermissions: [{ ...ALL, exchange: "x", read: "^a" }] }],
    ["callout", { limits: { "max-connections": 1 } }],
  ] as const)("is neither saved nor admitted if the enforcer '%s' would ignore %j", async ([enforcer, fields]) => {
    const user = { ...ADA, ...fields };
    expect(unenforceable(user, "/", "gateway")).toBeUndefined();
    expect(() => checkEnforceable(user, enforcer, ADA)).toThrow("AMQP_PROFILE=rabbitmq");
    await expect(enter(user, user, enforcer)).rejects.toThrow("AMQP_PROFILE=rabbitmq");
  });

  it.for([
    [/stays/, ADA],
    [/was deleted/, undefined],
    [/permissions have changed/, { ...ADA, permissions: [{ ...ALL, read: "^$" }] }],
  ] as const)("is checked again when the virtual host is open: %s", async ([expected, current]) => {
    expect(await Promise.race([(await enter(ADA, current, "callout"))?.revoked, nextTurn("stays")])).toMatch(expected);
  });

  function storeOf(user: object) {
    const entries = new Map([["u.YWRh", { key: "u.YWRh", value: Buffer.from(JSON.stringify(user)), revision: 1 }]]);
    const root = { users: { entries }, sync: vi.fn(), appliedEverywhere: vi.fn() };
    const remove = vi.fn().mockResolvedValueOnce("conflict").mockResolvedValue(3);
    return { root, store: new UserStore(fake({ remove }), fake(root), "gateway") };
  }

  it("is deleted on every gateway despite a conflict", async () => {
    const { store, root } = storeOf(ADA);
    await store.change("ada", () => undefined);
    expect(root.appliedEverywhere.mock.calls).toEqual([[3]]);
  });

  it("is not found after another gateway has deleted it", async () => {
    const { store, root } = storeOf(ADA);
    root.sync.mockImplementation(() => nextTurn().then(() => root.users.entries.clear()));
    expect(await store.find("ada")).toBeUndefined();
  });

  it.for([undefined, { passwordHash: "other" }, { permissions: [] }, { tags: [] }])(
    "that the settings define refuses the change %j",
    async (change) => {
      await expect(
        storeOf({ ...ADA, isConfigured: true }).store.change("ada", () => change && { ...ADA, ...change }),
      ).rejects.toThrow("settings define");
    },
  );
});

it.for([
  [undefined, "PLAIN", true],
  [["AMQPLAIN"], "PLAIN", false],
  [undefined, "ANONYMOUS", false],
  [undefined, "EXTERNAL", false],
] as const)("with the mechanisms %j, a login by %s is checked: %s", ([mechanisms, mechanism, isChecked]) => {
  const login = { authenticate: vi.fn(() => ({ refused: "wrong", user: undefined })), failed: vi.fn() };
  const services = {
    mechanisms,
    limits: DEFAULT_LIMITS,
    authenticator: {},
    profile: undefined,
    clusterName: "",
    product: "",
    version: "",
    anonymousAsGuest: undefined,
  };
  const handshake = new Handshake(
    fake({
      services,
      login,
      certificateUser: {},
      outbox: { method: vi.fn() },
      pauseLogin: vi.fn(),
      warn: vi.fn(),
      offersExternal: false,
      remote: "",
    }),
  );
  onTestFinished(() => handshake.end());
  handshake.start();
  const startOk = () =>
    handshake.startOk(fake({ mechanism, clientProperties: [], response: Buffer.from("\0ada\0secret") }));
  void startOk();
  expect([login.authenticate.mock.calls.length, login.failed.mock.calls.length]).toEqual(isChecked ? [1, 0] : [0, 1]);
  for (const next of [startOk(), handshake.tuneOk(DEFAULT_LIMITS), handshake.open(fake({ virtualHost: "" }))])
    expect(next).toMatchObject({ name: "unexpected-method" });
});
