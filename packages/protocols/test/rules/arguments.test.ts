// Every argument of queues, exchanges and consumers: its effect, its range, and the profiles and queue types that have
// it.
import { type FieldTable, fromPlain, type PlainTable } from "@amqp/codec";
import { describe, expect, it } from "vitest";
import { firstDifference } from "../../../core/src/ports/difference.ts";
import { isRefusal } from "../../../core/src/refusals.ts";
import {
  checkConsumerArguments,
  consumerArguments,
  exchangeArguments,
  queueArguments,
  rulesFor,
} from "../../src/arguments/arguments.ts";

const RABBITMQ = { profile: "rabbitmq" } as const;
const TEN_YEARS_MS = 315_360_000_000;
const TYPES = ["classic", "quorum", "stream"] as const;
const codeOf = (result: object | undefined) => (result !== undefined && isRefusal(result) ? result.code : 200);

describe("queue arguments", () => {
  const declare = (type: string, args: PlainTable, rules: object = RABBITMQ) =>
    queueArguments("q", fromPlain({ ...args, "x-queue-type": type }), rules);

  it.for<[PlainTable, string, boolean, object | undefined]>([
    [{ "x-message-ttl": 0 }, "classic quorum", true, { ttl: 0 }],
    [{ "x-expires": 1 }, "classic quorum", true, { expires: 1 }],
    [{ "x-delivery-limit": 0 }, "quorum", true, { deliveryLimit: 0 }],
    [{ "x-single-active-consumer": true }, "classic quorum", true, { isSingleActive: true }],
    [{ "x-single-active-consumer": false }, "classic quorum", true, undefined],
    [{ "x-dead-letter-exchange": "" }, "classic quorum", true, { deadLetter: { exchange: "" } }],
    [{ "x-queue-mode": "lazy", "x-queue-version": 2 }, "classic quorum", true, undefined],
    [{ "x-queue-master-locator": "x", "x-quorum-initial-group-size": 3 }, "classic quorum", true, undefined],
    [{ "x-queue-leader-locator": "balanced" }, "classic quorum stream", true, undefined],
    [{ "x-max-length": 0 }, "classic quorum", false, { maxLength: 0 }],
    [{ "x-max-length-bytes": 2 ** 40 }, "classic quorum stream", false, { maxBytes: 2 ** 40 }],
    [{ "x-overflow": "drop-head" }, "classic quorum", false, { overflow: "drop-head" }],
    [{ "x-overflow": "reject-publish-dlx" }, "classic quorum", false, { overflow: "reject-publish-dlx" }],
    [{ "x-max-priority": 255 }, "classic", false, { maxPriority: 255 }],
    [{ "x-consumer-timeout": 1 }, "classic quorum", false, { consumerTimeoutMs: 1 }],
    [{ "x-dead-letter-strategy": "at-least-once" }, "quorum", false, { keepsDeadLetters: true }],
    [{ "x-max-age": "1s" }, "stream", false, { retainedMs: 1_000 }],
    [{ "x-stream-max-segment-size-bytes": 1, "x-stream-filter-size-bytes": 16 }, "stream", false, undefined],
    [{ "x-initial-cluster-size": 3 }, "stream", false, undefined],
    [{ "x-unknown": 1, "x-priority": 1 }, "classic quorum stream", false, undefined],
  ])("%j is for: %s; without the profile too: %s", ([args, types, isDefault, policy]) => {
    const [first = ""] = types.split(" ");
    expect(TYPES.map((type) => codeOf(declare(type, args)))).toEqual(
      TYPES.map((type) => (types.includes(type) ? 200 : 406)),
    );
    expect(declare(first, args)).toHaveProperty("policy", policy);
    expect(codeOf(declare(first, args, {}))).toBe(isDefault ? 200 : 540);
  });

  it.for<[string, PlainTable, string]>([
    ["classic", { "x-message-ttl": -1 }, "{value_negative,-1}"],
    ["classic", { "x-message-ttl": TEN_YEARS_MS + 1 }, "value_too_large"],
    ["classic", { "x-message-ttl": "1" }, "{unacceptable_type,longstr}"],
    ["classic", { "x-message-ttl": 1.5 }, "{unacceptable_type,double}"],
    ["classic", { "x-message-ttl": new Date(1_000) }, "{unacceptable_type,timestamp}"],
    ["classic", { "x-expires": 0 }, "{value_zero,0}"],
    ["classic", { "x-consumer-timeout": 0 }, "{value_zero,0}"],
    ["classic", { "x-max-length": -1 }, "value_negative"],
    ["classic", { "x-max-priority": 256 }, "value_too_large"],
    ["classic", { "x-overflow": "drop" }, "invalid_overflow"],
    ["classic", { "x-single-active-consumer": 1 }, "unacceptable_type"],
    ["classic", { "x-dead-letter-exchange": 1 }, "unacceptable_type"],
    ["classic", { "x-dead-letter-exchange": "", "x-dead-letter-routing-key": 1 }, "unacceptable_type"],
    ["classic", { "x-dead-letter-routing-key": "k" }, "routing_key_but_no_dlx_defined"],
    ["quorum", { "x-dead-letter-strategy": "once" }, "invalid_dlx_strategy"],
    ["quorum", { "x-delivery-limit": "1" }, "unacceptable_type"],
    ["stream", { "x-max-age": "1w" }, "invalid_max_age"],
  ])("a %s queue refuses %j with %s", ([type, args, text]) => {
    expect(declare(type, args)).toMatchObject({ code: 406, text: expect.stringContaining(text) });
  });

  it("accepts the largest values", () => {
    const args = {
      "x-message-ttl": TEN_YEARS_MS,
      "x-dead-letter-exchange": "",
      "x-dead-letter-routing-key": "k".repeat(255),
    };
    expect(codeOf(declare("classic", args))).toBe(200);
    const policy = { retainedBytes: Number.MAX_SAFE_INTEGER };
    expect(declare("stream", { "x-max-length-bytes": 2n ** 62n })).toMatchObject({ policy });
  });

  it.for([
    [{}, "quorum"],
    [{ durable: false }, "classic"],
    [{ exclusive: true }, "classic"],
    [{ autoDelete: true }, "classic"],
  ] as const)("under the default type quorum, a queue with %j is %s", ([flags, type]) => {
    const queue = { durable: true, exclusive: false, autoDelete: false, ...flags };
    const rules = rulesFor({ ...RABBITMQ, defaultQueueType: "quorum" }, queue);
    expect(queueArguments("q", fromPlain({ "x-max-length": 1 }), rules)).toMatchObject({ type });
  });

  it.for<[PlainTable, PlainTable, object | undefined]>([
    [{ "x-expires": 1, "x-unknown": 1 }, { "x-expires": 1, "x-unknown": 2 }, undefined],
    [{ "x-expires": 1 }, { "x-expires": 2 }, { argument: "x-expires", wanted: "'1'", present: "'2'" }],
    [{ "x-expires": 1 }, {}, { wanted: "the value '1' of type 'signedint'", present: "none" }],
    [{}, { "x-expires": 2 ** 31 }, { wanted: "none", present: "the value '2147483648' of type 'long'" }],
  ])("declaring with %j what has %j differs in %j", ([wanted, present, expected]) => {
    const [one, other] = [wanted, present].map((args) => (declare("classic", args) as { canonical: string }).canonical);
    const difference = firstDifference([["arguments", one as string, other as string]]);
    expect(difference).toEqual(expected && expect.objectContaining(expected));
    expect(one).not.toBe(other);
  });
});

it.for<[string, PlainTable, number, number]>([
  ["topic", { "alternate-exchange": "x" }, 200, 200],
  ["topic", { "alternate-exchange": 1 }, 406, 406],
  ["topic", { "x-unknown": 1 }, 540, 200],
  ["topic", { "hash-property": "type" }, 200, 200],
  ["headers", {}, 540, 200],
  ["x-modulus-hash", {}, 540, 200],
  ["x-consistent-hash", { "hash-header": "h" }, 540, 200],
  ["x-consistent-hash", { "hash-header": 1 }, 540, 406],
  ...["message_id", "correlation_id", "timestamp"].map((name): [string, PlainTable, number, number] => [
    "x-consistent-hash",
    { "hash-property": name },
    540,
    200,
  ]),
  ["x-consistent-hash", { "hash-property": "type" }, 540, 406],
  ["x-consistent-hash", { "hash-header": "h", "hash-property": "timestamp" }, 540, 406],
  ["x-delayed-message", { "x-delayed-type": "headers" }, 540, 200],
  ["x-delayed-message", {}, 540, 406],
])("a new exchange of the type %s with %j is answered %i, and %i under the profile", ([kind, args, ...codes]) => {
  const answers = [{}, RABBITMQ].map((rules) => {
    const read = exchangeArguments({ name: "x", kind }, fromPlain(args), rules);
    return codeOf(isRefusal(read) ? read : read.faultIfNew);
  });
  expect(answers).toEqual(codes);
});

it.for<[string, PlainTable, PlainTable, string | undefined]>([
  ["topic", { "alternate-exchange": "a" }, { "alternate-exchange": "b" }, "alternate-exchange"],
  ["topic", { note: 1, "hash-header": "a" }, { note: 2, "hash-header": "b" }, undefined],
  ["x-consistent-hash", { "hash-header": "a" }, { "hash-header": "b" }, "hash-header"],
  ["x-consistent-hash", { note: 1 }, { note: 2 }, undefined],
  ["x-delayed-message", { "x-delayed-type": "topic" }, { "x-delayed-type": "direct" }, "x-delayed-type"],
])(
  "exchanges of the type %s with %j and with %j differ in %s, and keep their arguments",
  ([kind, one, other, argument]) => {
    const [wanted = "", present = ""] = [one, other].map(
      (args) => (exchangeArguments({ name: "x", kind }, fromPlain(args), RABBITMQ) as { canonical: string }).canonical,
    );
    expect(firstDifference([["arguments", wanted, present]])?.argument).toBe(argument);
    expect(wanted).not.toBe(present);
  },
);

describe("consumer arguments", () => {
  const read = (table: FieldTable) => consumerArguments("q", table, RABBITMQ);

  it.for<[PlainTable, object, string]>([
    [{ "x-priority": 5 }, { priority: 5 }, "classic quorum"],
    [{ "x-consumer-timeout": 9 }, { timeoutMs: 9 }, "classic quorum stream"],
    [{ "x-unknown": 1, mine: 1, "x-cancel-on-ha-failover": true }, {}, "classic quorum stream"],
    [{ "x-stream-filter": "a" }, { filterValues: ["a"] }, "stream"],
    [{ "x-stream-filter": ["a", "b"] }, { filterValues: ["a", "b"] }, "stream"],
    [{ "x-stream-match-unfiltered": true }, { matchesUnfiltered: true }, "stream"],
    [{ "x-stream-offset": 7 }, { offset: 7 }, "stream"],
    [{ "x-stream-offset": "last" }, { offset: "last" }, "stream"],
    [{ "x-stream-offset": new Date(5_000) }, { offset: new Date(5_000) }, "stream"],
  ])("%j gives %j, on: %s", ([args, settings, types]) => {
    expect(read(fromPlain(args))).toEqual({ priority: 0, ...settings });
    const fitting = TYPES.filter((type) => checkConsumerArguments("q", fromPlain(args), type) === undefined);
    expect(fitting.join(" ")).toBe(types);
  });

  it.for<PlainTable>([
    { "x-consumer-timeout": 0 },
    { "x-stream-filter": ["a", 1] },
    { "x-stream-match-unfiltered": 1 },
    { "x-stream-offset": -1 },
    { "x-stream-offset": "soon" },
    { "x-stream-offset": true },
  ])("%j is refused", (args) => {
    expect(codeOf(read(fromPlain(args)))).toBe(406);
  });
});
