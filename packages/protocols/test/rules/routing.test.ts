// The rules of routing that need no server: headers, hashes, delays, priorities, room under a limit, and the outcome of
// copies.

import { encodeProperties, fromPlain, type PlainTable, type Properties } from "@amqp/codec";
import { encodeMessage } from "@amqp/codec10";
import { fake, real } from "@amqp/harness/fake.ts";
import type { Queue, RoutedPlace, Topology } from "@amqp/topology";
import type { ExchangeKind } from "@amqp/translator";
import { describe, expect, it } from "vitest";
import type { PublishOutcome } from "../../../core/src/ports/jetstream.ts";
import { Admission, type Load, rejectsPublishes } from "../../../core/src/routing/admission.ts";
import { Levels } from "../../../core/src/routing/levels.ts";
import { bindingError, toMatcher } from "../../../core/src/routing/matchers.ts";
import { RoutedCopies } from "../../../core/src/routing/routed-copies.ts";
import { type ExchangeNode, walk } from "../../../core/src/routing/walk.ts";
import { Lines } from "../../../core/test/nats/harness.ts";
import { canonical } from "../../src/arguments/canonical.ts";
import { priorityOf } from "../../src/message/priority.ts";
import { routingFields } from "../../src/message/routing-fields.ts";

const fieldsOf = (headers: PlainTable, more: Properties = {}) => {
  const properties = encodeProperties({ headers: fromPlain(headers), ...more });
  return () => routingFields({ properties, body: [] });
};
const binding = (destination: string, key = "", args: PlainTable = {}): RoutedPlace => ({
  source: "x",
  destinationType: "queue",
  destination,
  key,
  arguments: canonical(fromPlain(args)),
});

describe("a headers exchange", () => {
  const MESSAGES: Record<string, PlainTable> = {
    none: {},
    a: { a: 1 },
    ab: { a: 1, b: 2 },
    abx: { a: 1, b: 2, "x-c": 3 },
    x: { "x-c": 3 },
    other: { a: "1", b: 3 },
  };

  it.for<[PlainTable, string]>([
    [{ a: 1, b: 2 }, "ab abx"],
    [{ "x-match": "all", a: 1, b: 2, "x-c": 3 }, "ab abx"],
    [{ "x-match": "any", a: 1, b: 2, "x-c": 3 }, "a ab abx"],
    [{ "x-match": "all-with-x", a: 1, b: 2, "x-c": 3 }, "abx"],
    [{ "x-match": "any-with-x", b: 2, "x-c": 3 }, "ab abx x"],
    [{ a: 1, xref: 1 }, ""],
    [{ b: null }, "ab abx other"],
    [{}, "none a ab abx x other"],
    [{ "x-match": "any" }, ""],
  ])("with the binding %j routes: %s", ([args, expected]) => {
    const match = toMatcher("headers", "", [binding("q", "ignored", args)]);
    const routed = Object.entries(MESSAGES).filter(([, headers]) => match("k", fieldsOf(headers)).length > 0);
    expect(routed.map(([name]) => name).join(" ")).toBe(expected);
  });
});

type BindingRow = [ExchangeKind, string, PlainTable, boolean];

it.for<BindingRow>([
  ["headers", "", {}, true],
  ...["all", "any", "all-with-x", "any-with-x"].map((mode): BindingRow => ["headers", "", { "x-match": mode }, true]),
  ["headers", "", { "x-match": "some" }, false],
  ["topic", "", { "x-match": "some" }, true],
  ["x-modulus-hash", "", {}, true],
  ...["1", "+12", "1000000"].map((key): BindingRow => ["x-consistent-hash", key, {}, true]),
  ...["", "0", "-1", "1.5", " 1", "1000001"].map((key): BindingRow => ["x-consistent-hash", key, {}, false]),
])("a %s exchange accepts the binding key %j with %j: %s", ([kind, key, args, isValid]) => {
  expect(bindingError(kind, binding("q", key, args)) === undefined).toBe(isValid);
});

describe("hash exchanges", () => {
  const bindings = ["a", "b", "c"].map((queue) => binding(queue, "1"));
  const spread = (kind: ExchangeKind, args: PlainTable, message: (n: number) => [string, PlainTable, Properties?]) => {
    const match = toMatcher(kind, canonical(fromPlain(args)), bindings);
    return Array.from({ length: 16 }, (_, n) => {
      const [key, headers, more] = message(n);
      return match(key, fieldsOf(headers, more)).map(({ destination }) => destination);
    }).join("");
  };

  it("choose the queues that the releases chose, because gateways of several versions route together", () => {
    expect(spread("x-consistent-hash", {}, (n) => [`key ${n}`, {}])).toMatchInlineSnapshot(`"aaaabccabcbaccbb"`);
    expect(spread("x-modulus-hash", {}, (n) => [`key ${n}`, {}])).toMatchInlineSnapshot(`"bccacaabcaacbccb"`);
  });

  it.for<[PlainTable, number]>([
    [{}, 0],
    [{ "hash-header": "user" }, 1],
    [{ "hash-property": "message_id" }, 2],
    [{ "hash-property": "correlation_id" }, 3],
    [{ "hash-property": "timestamp" }, 4],
  ])("with %j read that value and no other", ([args, source]) => {
    const varies = [0, 1, 2, 3, 4].map((varied) => {
      const queues = spread("x-consistent-hash", args, (n) => {
        const at = (index: number) => `${index === varied ? n : 0}`;
        return [at(0), { user: at(1) }, { messageId: at(2), correlationId: at(3), timestamp: BigInt(at(4)) }];
      });
      return new Set(queues).size > 1;
    });
    expect(varies).toEqual([0, 1, 2, 3, 4].map((index) => index === source));
  });

  it("route nothing without bindings", () => {
    for (const kind of ["x-consistent-hash", "x-modulus-hash"] as const)
      expect(toMatcher(kind, "", [])("k", fieldsOf({}))).toEqual([]);
  });
});

describe("a delayed exchange", () => {
  const node: ExchangeNode = {
    alternate: undefined,
    filtered: () => new Set(["q"]),
    routed: () => [],
    isDelaying: false,
    isStream: () => false,
  };

  it.for<[unknown, number]>([
    [1, 1],
    [1.2, 2],
    ["500", 500],
    [2n ** 62n, 2 ** 43],
    ...[undefined, 0, -5, "soon", true].map((delay): [unknown, number] => [delay, 0]),
  ])("holds a message with the x-delay %s back for %i ms", ([delay, delayMs]) => {
    const fields = fieldsOf((delay === undefined ? {} : { "x-delay": delay }) as PlainTable);
    const routed = { queues: new Set(["q"]), via: "x", passed: ["x"] };
    expect(walk(() => ({ ...node, isDelaying: true }), "x", ["k"], fields)).toEqual(
      delayMs === 0 ? routed : { queues: new Set(), via: undefined, passed: [], delays: [{ exchange: "x", delayMs }] },
    );
    expect(walk(() => node, "x", ["k"], fields)).toEqual(routed);
  });
});

describe("priorities", () => {
  function levelsOf(queue: object, refusal?: string) {
    const queues = new Map([["q", fake<Queue>({ name: "q", id: 7, policy: undefined, level: undefined, ...queue })]]);
    const log = new Lines();
    const levels = new Levels(
      fake<Topology>({ queue: (name: string) => queues.get(name) }),
      async ({ priority, queueId }) => {
        if (refusal === undefined) queues.set(`priority-${priority}=09${queueId}`, fake<Queue>({}));
        return refusal;
      },
      log,
    );
    const targets = async (priority: number) => {
      await levels.targets(["q", "gone"], priority);
      return levels.targets(["q", "gone"], priority);
    };
    return { queues, log, targets };
  }

  it.for([
    ["classic", undefined, 5, undefined],
    ["classic", 3, 0, undefined],
    ["classic", 3, 2, 2],
    ["classic", 3, 3, 3],
    ["classic", 3, 4, 3],
    ["classic", 255, 255, 255],
    ["quorum", undefined, 4, undefined],
    ["quorum", undefined, 0, 0],
    ["quorum", undefined, 31, 31],
    ["quorum", undefined, 32, 31],
  ] as const)("a %s queue with the maximum %s stores the priority %i in the level %s", async (row) => {
    const [type, maxPriority, priority, level] = row;
    const { targets } = levelsOf({ type, ...(maxPriority && { policy: { maxPriority } }) });
    expect(await targets(priority)).toEqual(level === undefined ? undefined : [`priority-${level}=097`, "gone"]);
  });

  it("declares the level again for a new queue of the same name, and after its loss", async () => {
    const { queues, targets } = levelsOf({ type: "quorum" });
    await targets(1);
    queues.set("q", fake<Queue>({ name: "q", id: 8, type: "quorum", policy: undefined, level: undefined }));
    expect(await targets(1)).toEqual(["priority-1=098", "gone"]);
    queues.delete("priority-1=098");
    await targets(1);
    expect(queues.has("priority-1=098")).toBe(true);
  });

  it("keeps the default priority, with a warning, if NATS refuses the level", async () => {
    const { log, targets } = levelsOf({ type: "quorum" }, "no consumer is left");
    expect([await targets(1), log.lines]).toEqual([undefined, [expect.stringMatching(/^warn a priority level/)]]);
  });
});

describe("reject-publish", () => {
  /** Offers messages of these sizes to a queue whose owner grants the room that is left, and returns the answers. */
  async function offer(limit: Load, sizes: readonly number[], isAll = true) {
    const room = { ...limit };
    let [arrivals, reservations] = [0, 0];
    const admission = new Admission(fake<Queue>({}), {
      reserve: async () => ({ room: { ...room }, isAll: isAll || ++reservations > 1 }),
      flushed: async () => undefined,
      arrivals: () => (isAll ? sizes.length : arrivals),
    });
    const answers: string[] = [];
    for (const bytes of sizes) {
      const load = { messages: 1, bytes };
      const first = admission.fits(load, ++arrivals);
      const waits = first instanceof Promise ? "?" : "";
      await first;
      const fits = admission.fits(load, arrivals) === true;
      if (fits) admission.admit(load);
      if (fits) Object.assign(room, { messages: room.messages - 1, bytes: room.bytes - bytes });
      answers.push(`${waits}${fits ? "ack" : "nack"}`);
    }
    return answers.join(" ");
  }

  it.for([
    [0, 99, [1], "?nack"],
    [1, 99, [1, 1], "?ack ?nack"],
    [3, 99, [1, 1, 1, 1, 1], "?ack ack ack ?nack nack"],
    [9, 5, [2, 3, 1, 0], "?ack ack ?nack ack"],
    [9, 5, [6, 5], "?nack ack"],
  ] as const)("room for %i messages and %i bytes answers %j with: %s (? counts the queue)", async (row) => {
    const [messages, bytes, sizes, expected] = row;
    expect(await offer({ messages, bytes }, sizes)).toBe(expected);
  });

  it("lets later messages use a share, and counts again for each one near the limit", async () => {
    expect(await offer({ messages: 2, bytes: 9 }, [1, 1, 1, 1], false)).toBe("?ack ack ?nack ?nack");
  });

  it.for([
    [{ maxLength: 0, overflow: "reject-publish" }, true],
    [{ maxBytes: 1, overflow: "reject-publish-dlx" }, true],
    [{ maxLength: 1, overflow: "drop-head" }, false],
    [{ maxLength: 1 }, false],
    [{ overflow: "reject-publish" }, false],
    [undefined, false],
  ] as const)("applies to a queue with %j: %s", ([policy, expected]) => {
    expect(rejectsPublishes(fake<Queue>({ state: "ready", policy: policy && real(policy) }))).toBe(expected);
    expect(rejectsPublishes(fake<Queue>({ state: "deleting", policy: policy && real(policy) }))).toBe(false);
  });
});

it.for<[PublishOutcome[], PublishOutcome]>([
  [["stored", "stored"], "stored"],
  [["full", "stored"], "full"],
  [["stored", "unknown"], "unknown"],
  [["denied", "refused"], "denied"],
])("a message whose copies end as %j is answered %s, after the last of them", async ([outcomes, expected]) => {
  const [copies, answers, stored] = [new RoutedCopies(), [] as unknown[], [] as number[]];
  const sink = copies.track({ published: (...answer) => answers.push(answer) }, 9, 2, (copy) => stored.push(copy));
  const flushed = copies.flushed().then(() => answers.length);
  for (const [copy, outcome] of outcomes.entries()) {
    expect(answers).toEqual([]);
    await new Promise(setImmediate);
    sink.published(copy, outcome, `subject ${copy}`);
  }
  expect(answers).toEqual([[9, expected, expected === "denied" ? "subject 0" : undefined]]);
  expect([await flushed, stored]).toEqual([1, [0, 1].filter((copy) => outcomes[copy] === "stored")]);
});

it.for([
  [{ durable: true }, undefined],
  [{ priority: 7 }, 7],
  [{ durable: true, priority: 0, ttl: 1 }, 0],
] as const)("an AMQP 1.0 message with the header %j has the priority %s", ([header, priority]) => {
  const properties = encodeMessage({ header, body: Buffer.alloc(0) });
  expect(priorityOf({ properties, format: "amqp-1.0", body: [] })).toBe(priority);
});
