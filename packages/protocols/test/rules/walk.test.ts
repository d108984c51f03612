// The walk against a naive model of RabbitMQ's routing, and the rules of the headers and hash exchanges.
import { encodeProperties, type FieldTable, fromPlain, type PlainTable } from "@amqp/codec";
import type { RoutedPlace } from "@amqp/topology";
import { type ExchangeKind, isFault, matches, toFilters, toSubject } from "@amqp/translator";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { toMatcher } from "../../../core/src/routing/matchers.ts";
import { type ExchangeNode, walk } from "../../../core/src/routing/walk.ts";
import { canonical } from "../../src/arguments/canonical.ts";
import { routingFields } from "../../src/message/routing-fields.ts";

const fieldsOf = (headers: FieldTable) => () => routingFields({ properties: encodeProperties({ headers }), body: [] });
const toQueue = (destination: string, key: string, args = ""): RoutedPlace => ({
  source: "x",
  destinationType: "queue",
  destination,
  key,
  arguments: args,
});

const name = fc.constantFrom("0", "1", "2", "3");
const keyOf = (...words: string[]) => fc.array(fc.constantFrom(...words), { maxLength: 3 }).map((all) => all.join("."));
const table = fc.dictionary(fc.constantFrom("h", "i", "x-j"), fc.constantFrom(1, "1", null));
const exchange = fc.record({
  kind: fc.constantFrom<ExchangeKind>("direct", "fanout", "topic", "headers"),
  alternate: fc.constantFrom(undefined, "0", "1", "2", "missing"),
  bindings: fc.array(
    fc.record({
      destinationType: fc.constantFrom("queue", "exchange"),
      destination: name,
      key: keyOf("a", "b", "*", "#"),
      mode: fc.constantFrom("all", "any", "all-with-x", "any-with-x"),
      table,
    }),
    { maxLength: 4 },
  ),
});
type Exchange = typeof exchange extends fc.Arbitrary<infer T> ? T : never;

function isMatch(kind: ExchangeKind, binding: Exchange["bindings"][number], key: string, headers: PlainTable): boolean {
  const words = (text: string) => (text === "" ? [] : text.split("."));
  if (kind === "topic") {
    const pattern = words(binding.key).map((word) => ({ "*": ".", "#": ".*" })[word] ?? word);
    return new RegExp(`^${pattern.join("")}$`).test(words(key).join(""));
  }
  if (kind !== "headers") return kind === "fanout" || binding.key === key;
  const results = Object.entries(binding.table)
    .filter(([header]) => header !== "x-j" || binding.mode.includes("with"))
    .map(([header, value]) => header in headers && (value === null || headers[header] === value));
  return binding.mode.includes("all") ? !results.includes(false) : results.includes(true);
}

function toNode({ kind, alternate, bindings }: Exchange): ExchangeNode {
  const filtersOf = ({ destinationType, key }: Exchange["bindings"][number]) => {
    const filters = toFilters(kind, "x", key);
    return destinationType === "exchange" || isFault(filters) ? [] : filters;
  };
  const routed = bindings
    .filter((each) => filtersOf(each).length === 0)
    .map((each) => ({
      ...each,
      source: "x",
      arguments: canonical(fromPlain({ ...each.table, "x-match": each.mode })),
    }));
  const filtered = (key: string) =>
    bindings.filter((each) => filtersOf(each).some((filter) => matches(filter, toSubject("x", key) as string)));
  return {
    alternate,
    routed: toMatcher(kind, "", routed),
    isDelaying: false,
    isStream: () => false,
    filtered: (key) => new Set(filtered(key).map(({ destination }) => destination)),
  };
}

it("reaches the queues of all paths, and names a subject only if its filters reach exactly those", async () => {
  const topology = fc.array(exchange, { minLength: 4, maxLength: 4 });
  const keyList = fc.array(keyOf("a", "b"), { minLength: 1, maxLength: 2 });
  const ways = new Set<string | undefined>();
  const property = fc.property(topology, keyList, table, (exchanges, keys, headers) => {
    const follow = (at: string | undefined, path: readonly unknown[]): string[] => {
      const found = exchanges[Number(at)];
      if (found === undefined || path.includes(at)) return [];
      const matched = found.bindings.filter((each) => keys.some((key) => isMatch(found.kind, each, key, headers)));
      if (matched.length === 0) return follow(found.alternate, [...path, at]);
      return matched.flatMap((each) =>
        each.destinationType === "queue" ? each.destination : follow(each.destination, [...path, at]),
      );
    };
    const nodes = exchanges.map(toNode);
    const { queues, via } = walk((at) => nodes[Number(at)], "0", keys, fieldsOf(fromPlain({ ...headers })));
    expect(queues).toEqual(new Set(follow("0", [])));
    if (via !== undefined) expect(nodes[Number(via)]?.filtered(keys[0] as string)).toEqual(queues);
    ways.add(via);
  });
  await fc.assert(property, { seed: 33, numRuns: 1_500 });
  expect(ways).toEqual(new Set([undefined, "0", "1", "2"]));
});

it("compares integers in headers across widths, but not with floats", () => {
  const match = toMatcher("headers", "", [toQueue("q", "", canonical([["n", { type: "int8", value: 1 }]]))]);
  expect(match("", fieldsOf([["n", { type: "int64", value: 1n }]]))).toHaveLength(1);
  expect(match("", fieldsOf([["n", { type: "double", value: 1 }]]))).toHaveLength(0);
});

it("hashes by the weight of a destination's first binding, and moves only the keys of a removed one", () => {
  const assign = (bindings: RoutedPlace[]) => {
    const match = toMatcher("x-consistent-hash", "", bindings);
    return Array.from({ length: 4_000 }, (_, key) => match(`${key}`, fieldsOf([]))[0]?.destination);
  };
  const before = assign([toQueue("a", "1"), toQueue("b", "2"), toQueue("c", "5"), toQueue("a", "90")]);
  expect(["a", "b", "c"].map((queue) => Math.round(before.filter((each) => each === queue).length / 500))).toEqual([
    1, 2, 5,
  ]);
  const after = assign([toQueue("c", "5"), toQueue("a", "1")]);
  expect(new Set(before.filter((queue, key) => after[key] !== queue))).toEqual(new Set(["b"]));
});
