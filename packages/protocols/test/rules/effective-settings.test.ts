// Policies against arguments: every key, for every type of queue, and the changes that a virtual host accepts.

import { fromPlain } from "@amqp/codec";
import { fake } from "@amqp/harness/fake.ts";
import type { Policy, Queue } from "@amqp/topology";
import { parseAge } from "@amqp/topology";
import { describe, expect, it } from "vitest";
import { applyChange, checkSettingsChange } from "../../../core/src/policies/changes.ts";
import { effectiveOfExchange, effectiveOfQueue } from "../../../core/src/policies/effective.ts";
import { allMatches, compilePattern } from "../../../core/src/policies/patterns.ts";
import { levelName, levelPolicy } from "../../../core/src/policies/priorities.ts";
import type { SettingsChange } from "../../../core/src/ports/settings-change.ts";
import { isRefusal } from "../../../core/src/refusals.ts";
import { queueArguments } from "../../src/arguments/arguments.ts";

type Table = Record<string, string | number | boolean>;
const DAY_MS = 86_400_000;

function policyOf(definition: object, more: Partial<Policy> = {}): Policy {
  return { name: "p", pattern: "", "apply-to": "all", priority: 0, definition: { ...definition }, ...more };
}

function declare(type: string, args: Table) {
  const declared = queueArguments("q.1", fromPlain({ ...args, "x-queue-type": type }), { profile: "rabbitmq" });
  if (isRefusal(declared)) throw new Error(declared.text);
  const { canonical, policy } = declared;
  return { name: "q=2E1", type: declared.type, arguments: canonical, ...(policy && { policy }) };
}

function effective(type: string, args: Table, own?: Table, operator?: Table) {
  const [policies = [], operatorPolicies = []] = [own, operator].map((each) => (each ? [policyOf(each)] : []));
  return effectiveOfQueue(declare(type, args), fake({ policies, operatorPolicies })).policy ?? {};
}

describe.each([
  ["message-ttl", "ttl", ["classic", "quorum"]],
  ["expires", "expires", ["classic", "quorum"]],
  ["max-length", "maxLength", ["classic", "quorum"]],
  ["max-length-bytes", "maxBytes", ["classic", "quorum"]],
  ["consumer-timeout", "consumerTimeoutMs", ["classic", "quorum"]],
  ["delivery-limit", "deliveryLimit", ["quorum"]],
])("the limit %s", (key, field, types) => {
  it.for([
    [50, undefined, undefined],
    [undefined, 50, undefined],
    [undefined, undefined, 50],
    [50, 60, 70],
    [60, 50, 70],
    [70, 60, 50],
  ])("is the lowest of the argument %s, the policy %s and the operator policy %s", (limits) => {
    const [argument, own, operator] = limits.map((limit, at) =>
      limit === undefined ? undefined : { [at === 0 ? `x-${key}` : key]: limit },
    );
    for (const type of types)
      expect(effective(type, argument ?? {}, own, operator)).toEqual({
        ...(type === "quorum" && { deliveryLimit: 20 }),
        [field]: 50,
      });
  });
});

const [REJECT, REJECT_DLX, DROP] = ["reject-publish", "reject-publish-dlx", "drop-head"];
const [DLX, KEY, STRATEGY] = ["dead-letter-exchange", "dead-letter-routing-key", "dead-letter-strategy"];
const [X_DLX, X_KEY, X_STRATEGY] = [`x-${DLX}`, `x-${KEY}`, `x-${STRATEGY}`];

describe.each(["classic", "quorum"])("dead letters of a %s queue", (type) => {
  it.for<[Table, Table, object | undefined]>([
    [{}, { [DLX]: "p.x" }, { exchange: "p=2Ex" }],
    [{}, { [DLX]: "", [KEY]: "p" }, { exchange: "", key: "p" }],
    [{}, { [KEY]: "p" }, undefined],
    [{ [X_DLX]: "a" }, { [DLX]: "p" }, { exchange: "a" }],
    [{ [X_DLX]: "" }, { [DLX]: "p" }, { exchange: "" }],
    [{ [X_DLX]: "a" }, { [DLX]: "p", [KEY]: "p" }, { exchange: "a", key: "p" }],
    [
      { [X_DLX]: "a", [X_KEY]: "a" },
      { [DLX]: "p", [KEY]: "p" },
      { exchange: "a", key: "a" },
    ],
    [{ [X_DLX]: "a", [X_KEY]: "" }, { [KEY]: "p" }, { exchange: "a", key: "" }],
  ])("the arguments %j and the policy %j send them to %j", ([args, definition, expected]) => {
    expect(effective(type, args, definition).deadLetter).toEqual(expected);
  });
});

it.for<[string, Table, Table | undefined, object]>([
  ["classic", {}, undefined, {}],
  ["classic", { "x-max-length": 9 }, { "max-length": 0 }, { maxLength: 0 }],
  ["classic", {}, { overflow: REJECT_DLX }, { overflow: REJECT_DLX }],
  ["classic", { "x-overflow": DROP }, { overflow: REJECT }, { overflow: DROP }],
  ["classic", {}, { "delivery-limit": 1, [STRATEGY]: "at-least-once" }, {}],
  ["classic", {}, { "max-age": "1D", "max-length-bytes": 5 }, {}],
  [
    "classic",
    { "x-max-priority": 3, "x-single-active-consumer": true },
    {},
    { maxPriority: 3, isSingleActive: true as const },
  ],
  ["quorum", {}, undefined, { deliveryLimit: 20 }],
  ["quorum", { "x-delivery-limit": -1 }, undefined, {}],
  ["quorum", {}, { "delivery-limit": -1 }, {}],
  ["quorum", { "x-delivery-limit": -1 }, { "delivery-limit": 0 }, { deliveryLimit: 0 }],
  ["quorum", { "x-delivery-limit": 30 }, { "delivery-limit": -1 }, { deliveryLimit: 30 }],
  ["quorum", { "x-overflow": REJECT }, {}, { deliveryLimit: 20, overflow: REJECT }],
  ["quorum", { "x-overflow": DROP }, { overflow: REJECT }, { deliveryLimit: 20, overflow: REJECT }],
  ["quorum", { "x-overflow": REJECT }, { overflow: REJECT_DLX }, { deliveryLimit: 20, overflow: DROP }],
  ["quorum", { "x-overflow": REJECT_DLX }, undefined, { deliveryLimit: 20, overflow: DROP }],
  ["quorum", {}, { [STRATEGY]: "at-least-once" }, { deliveryLimit: 20, keepsDeadLetters: true }],
  ["quorum", {}, { [STRATEGY]: "at-most-once" }, { deliveryLimit: 20 }],
  ["quorum", { [X_STRATEGY]: "at-most-once" }, { [STRATEGY]: "at-least-once" }, { deliveryLimit: 20 }],
  [
    "quorum",
    { [X_STRATEGY]: "at-least-once" },
    { [STRATEGY]: "at-most-once" },
    { deliveryLimit: 20, keepsDeadLetters: true },
  ],
  ["stream", { "x-max-age": "1s", "x-max-length-bytes": 5 }, undefined, { retainedMs: 1_000, retainedBytes: 5 }],
  [
    "stream",
    { "x-max-age": "1s", "x-max-length-bytes": 5 },
    { "max-age": "2s" },
    { retainedMs: 2_000, retainedBytes: 5 },
  ],
  [
    "stream",
    { "x-max-age": "1s", "x-max-length-bytes": 5 },
    { "max-length-bytes": 9, "initial-cluster-size": 3, "alternate-exchange": "x" },
    { retainedMs: 1_000, retainedBytes: 9 },
  ],
  ["stream", {}, { "max-length-bytes": 9, "message-ttl": 1 }, {}],
])("a %s queue with %j under the policy %j has %j", ([type, args, definition, expected]) => {
  expect(effective(type, args, definition)).toEqual(expected);
});

it.for<[string, Table, Table, object]>([
  ["classic", { overflow: DROP }, { overflow: REJECT }, { overflow: REJECT }],
  ["quorum", { "delivery-limit": -1 }, { "delivery-limit": 2 }, { deliveryLimit: 2 }],
  ["quorum", { "delivery-limit": 2 }, { "delivery-limit": -1 }, { deliveryLimit: 2 }],
  ["stream", { "max-length-bytes": 9 }, { "max-length-bytes": 5 }, { retainedBytes: 5 }],
  ["stream", { "max-length-bytes": 9 }, { "max-length-bytes": 5, expires: 1 }, { retainedBytes: 9 }],
])("a %s queue under the policy %j and the operator policy %j has %j", ([type, own, operator, expected]) => {
  expect(effective(type, {}, own, operator)).toEqual(expected);
});

describe("which policy applies", () => {
  const applied = (type: string, ...policies: Policy[]) => {
    const settings = { policies, operatorPolicies: [] };
    return type === "exchange"
      ? effectiveOfExchange({ name: "q=2E1" }, settings).applied?.policy
      : effectiveOfQueue(declare(type, {}), settings).applied?.policy;
  };

  it.for([
    ["all", "classic quorum stream exchange"],
    ["queues", "classic quorum stream"],
    ["classic_queues", "classic"],
    ["quorum_queues", "quorum"],
    ["streams", "stream"],
    ["exchanges", "exchange"],
  ])("apply-to %s matches: %s", ([target = "", expected]) => {
    const policy = policyOf({ "max-length-bytes": 1 }, { "apply-to": target });
    expect(["classic", "quorum", "stream", "exchange"].filter((type) => applied(type, policy)).join(" ")).toBe(
      expected,
    );
  });

  it.for([
    ["^q\\.1$", true],
    ["1", true],
    ["^1", false],
    ["Q", false],
    ["(?i)^Q", true],
    ["(", false],
  ] as const)("the pattern %s matches the queue q.1: %s", ([pattern, expected]) => {
    expect(applied("classic", policyOf({}, { pattern })) !== undefined).toBe(expected);
  });

  it("takes the highest priority, and then the first name", () => {
    const [a, b, c] = [
      policyOf({}, { name: "a" }),
      policyOf({}, { name: "b" }),
      policyOf({}, { name: "c", priority: 1 }),
    ];
    expect([applied("classic", a, b), applied("classic", b, a), applied("classic", a, c, b)]).toEqual(["a", "a", "c"]);
  });

  it("reports both policies and their merged definition, and returns to the arguments without them", () => {
    for (const type of ["classic", "stream"]) {
      const queue = declare(type, { "x-max-length-bytes": 7 });
      const operatorPolicies = [policyOf({ "max-length-bytes": 2 }, { name: "cap" })];
      const during = effectiveOfQueue(queue, { policies: [policyOf({ "ha-mode": "all" })], operatorPolicies });
      expect(during.applied).toEqual({
        policy: "p",
        operatorPolicy: "cap",
        definition: { "ha-mode": "all", "max-length-bytes": 2 },
        declared: queue.policy,
      });
      expect(effectiveOfQueue({ ...queue, ...during }, { policies: [], operatorPolicies: [] })).toStrictEqual({
        policy: queue.policy,
      });
    }
  });

  it.for([
    [undefined, "p=2Ex"],
    ["own", "own"],
  ])("an exchange with the alternate %s has %s under a policy, and its own afterwards", ([alternate, expected]) => {
    const policies = [policyOf({ "alternate-exchange": "p.x" })];
    const exchange = { name: "x", ...(alternate && { alternate }) };
    const during = effectiveOfExchange(exchange, { policies, operatorPolicies: [] });
    expect(during.alternate).toBe(expected);
    const after = effectiveOfExchange({ ...exchange, ...during }, { policies: [], operatorPolicies: policies });
    expect(after).toEqual({ alternate });
  });
});

describe("changes of a virtual host's settings", () => {
  const faultOf = (definition: object, part: "policies" | "operatorPolicies" = "policies", more = {}) =>
    checkSettingsChange({ part, put: policyOf(definition, more) })?.text;
  const [short, long] = [`${"é".repeat(127)}e`, "é".repeat(128)];

  it.for<[string, boolean, unknown[], unknown[]]>([
    ["message-ttl", true, [0, 5], [-1, 1.5, "5"]],
    ["expires", true, [1], [0]],
    ["max-length", true, [0], [-1]],
    ["max-length-bytes", true, [0], [-1]],
    ["delivery-limit", true, [-1, 0, 5], [0.5, "5"]],
    ["overflow", true, [DROP, REJECT, REJECT_DLX], ["drop"]],
    [DLX, false, ["", short], [long, 1]],
    [KEY, false, ["", short], [long, 1]],
    [STRATEGY, false, ["at-most-once", "at-least-once"], ["once"]],
    ["alternate-exchange", false, ["x"], [long, 1]],
    ["max-age", false, ["1D"], ["1w", 1]],
    ["consumer-timeout", false, [1], [0]],
  ])("%s (an operator's key: %s) takes %j, and not %j", ([key, isOperatorKey, valid, invalid]) => {
    for (const value of valid) expect(faultOf({ [key]: value })).toBeUndefined();
    for (const value of invalid) expect(faultOf({ [key]: value })).toContain(`'${key}' cannot be`);
    expect(faultOf({ [key]: valid[0] }, "operatorPolicies") === undefined).toBe(isOperatorKey);
  });

  it.for([
    "ha-mode",
    "max-in-memory-length",
    "queue-mode",
    "queue-version",
    "queue-master-locator",
    "queue-leader-locator",
    "target-group-size",
    "initial-cluster-size",
    "stream-max-segment-size-bytes",
    "stream-filter-size-bytes",
  ])("%s is accepted without effect, but no longer name", (key) => {
    expect([faultOf({ [key]: 1 }), faultOf({ [`x-${key}`]: 1 })]).toEqual([undefined, expect.any(String)]);
  });

  it.for<[object, object, RegExp]>([
    [{}, {}, /definition is empty/],
    [{ max_length: 1 }, {}, /did you mean max-length or max-length-bytes or max-age\?/],
    [{ colour: 1 }, {}, /'colour' is not recognised.*lists the keys/],
    [{ "federation-upstream": "up" }, {}, /not recognised/],
    [{ expires: 1 }, { name: "" }, /needs a name/],
    [{ expires: 1 }, { priority: 0.5 }, /priority must be an integer/],
    [{ expires: 1 }, { "apply-to": "topics" }, /apply-to must be one of all, exchanges, queues, classic_q.*streams$/],
    [{ expires: 1 }, { pattern: "[[:alpha:]]" }, /regular expression/],
  ])("the definition %j with %j is refused with %s", ([definition, more, reason]) => {
    expect(faultOf(definition, "policies", more)).toMatch(reason);
  });

  it("accepts the keys of federation where an import asks for that", () => {
    const put = policyOf({ "federation-upstream": "up", "federation-upstream-set": "all" });
    expect(checkSettingsChange({ part: "policies", put, acceptsFederationKeys: true })).toBeUndefined();
  });

  it.for([
    ["a.b", true],
    ["", false],
    ["a\nb", false],
    ["\nb", false],
    [long, false],
  ] as const)("a virtual host or parameter may be called %j: %s", ([name, isValid]) => {
    const set = { component: "shovel", vhost: "/", name, value: {} };
    for (const change of [{ part: "vhosts", add: name } as const, { part: "parameters", set } as const])
      expect(checkSettingsChange(change) === undefined).toBe(isValid);
  });

  const parameter = (component: string, vhost: string, name: string, value = 0) => ({ component, vhost, name, value });
  const [target, ...others] = [
    parameter("shovel", "a", "n"),
    parameter("other", "a", "n"),
    parameter("shovel", "b", "n"),
    parameter("shovel", "a", "m"),
  ];
  const [p, q] = [policyOf({}), policyOf({}, { name: "q" })];
  const before = { policies: [p, q], operatorPolicies: [q], vhosts: ["a", "b"], metadata: { maxQueues: 1 } };

  it.for<[SettingsChange, object]>([
    [{ part: "policies", put: { ...p, priority: 1 } }, { policies: [q, { ...p, priority: 1 }] }],
    [{ part: "policies", remove: "q" }, { policies: [p] }],
    [{ part: "operatorPolicies", put: p }, { operatorPolicies: [q, p] }],
    [{ part: "metadata", merge: { description: "d" } }, { metadata: { maxQueues: 1, description: "d" } }],
    [{ part: "vhosts", add: "c" }, { vhosts: ["a", "b", "c"] }],
    [{ part: "vhosts", add: "a" }, { vhosts: ["a", "b"] }],
    [
      { part: "vhosts", remove: "a" },
      { vhosts: ["b"], parameters: [others[1]] },
    ],
    [{ part: "parameters", clear: target }, { parameters: others }],
    [{ part: "parameters", set: { ...target, value: 1 } }, { parameters: [...others, { ...target, value: 1 }] }],
  ])("%j changes nothing else", ([change, expected]) => {
    expect(applyChange({ ...before, parameters: [target, ...others], revision: 1 }, change)).toEqual(expected);
  });
});

it.for([
  ["10s", 10_000],
  ["1m", 60_000],
  ["1h", 3_600_000],
  ["1D", DAY_MS],
  ["1M", 30 * DAY_MS],
  ["1Y", 365 * DAY_MS],
  ["999Y", 200 * 365 * DAY_MS],
  ...["0s", "-1s", "1", "1d", "1s1", 1, ["1s"]].map((value) => [value, undefined]),
])("the age %j has %s milliseconds", ([value, expected]) => {
  expect(parseAge(value)).toBe(expected);
});

it("refuses the syntax of PCRE that JavaScript would misread, and gives up on a pattern that takes too long", () => {
  expect(["\\Aa", "a\\z", "\\\\\\Aa", "\\\\Aa"].map((pattern) => compilePattern(pattern) !== undefined)).toEqual([
    false,
    false,
    false,
    true,
  ]);
  expect(allMatches(/a/, ["a", "b"])).toEqual(["a"]);
  const settings = { policies: [policyOf({}, { pattern: "^(a+)+$" })], operatorPolicies: [] };
  expect(() => effectiveOfExchange({ name: `${"a".repeat(60)}b` }, settings)).toThrow("takes too long");
});

it("gives a priority level the settings of single messages, under a name that no client can use", () => {
  const kept = { ttl: 1, deliveryLimit: 1, deadLetter: { exchange: "x" }, overflow: "reject-publish" } as const;
  const policy = { ...kept, expires: 1, isSingleActive: true as const, maxLength: 1, maxBytes: 1, maxPriority: 1 };
  expect([levelPolicy(fake<Queue>({ policy })), levelName(fake<Queue>({ id: 7 }), 3)]).toEqual([
    kept,
    "priority-3=097",
  ]);
});
