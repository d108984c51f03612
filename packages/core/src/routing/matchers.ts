/** Selects the routed bindings of one exchange that match a message, by RabbitMQ's rules for each exchange type. */
import type { RoutedPlace } from "@amqp/topology";
import { type ExchangeKind, keyMatches } from "@amqp/translator";
import { readArguments } from "../ports/difference.ts";
import type { RoutingFields } from "../ports/message.ts";

/** `fields` decodes the message, so a matcher calls it only if the result depends on it. */
export type Matcher = (key: string, fields: () => RoutingFields) => readonly RoutedPlace[];

const MATCH_MODES: readonly unknown[] = ["all", "any", "all-with-x", "any-with-x"];
const MAX_WEIGHT = 1_000_000;

/** Why an exchange of this type cannot have the binding. */
export function bindingError(kind: ExchangeKind, binding: Pick<RoutedPlace, "key" | "arguments">): string | undefined {
  if (kind === "headers") {
    const [, mode] = readArguments(binding.arguments).get("x-match") ?? ["longstr", "all"];
    if (!MATCH_MODES.includes(mode))
      return `Invalid x-match field value ${JSON.stringify(mode)}; expected all, any, all-with-x, or any-with-x`;
  }
  if (kind !== "x-consistent-hash") return undefined;
  const weight = /^\+?\d+$/.test(binding.key) ? Number(binding.key) : 0;
  if (weight >= 1 && weight <= MAX_WEIGHT) return undefined;
  return `The binding key must be an integer from 1 to ${MAX_WEIGHT}, the weight of the destination: '${binding.key}'`;
}

/** `args` are the exchange's canonical arguments. `bindings` are in the order of their creation. */
export function toMatcher(kind: ExchangeKind, args: string, bindings: readonly RoutedPlace[]): Matcher {
  if (bindings.length === 0) return () => bindings;
  switch (kind) {
    case "headers": {
      const tests = bindings.map((binding) => toHeadersTest(binding.arguments));
      return (_, fields) => bindings.filter((_, index) => tests[index]?.(fields()));
    }
    case "x-consistent-hash":
      return toConsistentHash(args, bindings);
    case "x-modulus-hash":
      return (key) => [bindings[hash(key) % bindings.length] as RoutedPlace];
    case "x-federation-upstream": {
      const forwards = toHopTest(args);
      return (_, fields) => (forwards(fields()) ? bindings : []);
    }
    default:
      return (key) => bindings.filter((binding) => keyMatches(kind, binding.key, key));
  }
}

type Canonical = readonly [type?: string, value?: unknown];

/** A downstream RabbitMQ gets no message that has made its last hop, or has been in its virtual host before. */
function toHopTest(args: string): (fields: RoutingFields) => boolean {
  const table = readArguments(args);
  const [maxHops, name, vhost] = ["max-hops", "downstream-name", "downstream-vhost"].map(
    (key) => table.get(`x-${key}`)?.[1],
  );
  const isDownstream = ([type, entries]: Canonical): boolean => {
    const hop = new Map(type === "table" ? (entries as readonly (readonly [string, Canonical])[]) : []);
    return name !== undefined && hop.get("cluster-name")?.[1] === name && hop.get("vhost")?.[1] === vhost;
  };
  return (fields) => {
    const [type, value] = JSON.parse(fields.header("x-received-from") ?? "[]") as Canonical;
    const hops = value as readonly Canonical[];
    return type !== "array" || (hops.length < Number(maxHops) && !hops.some(isDownstream));
  };
}

function toHeadersTest(args: string): (fields: RoutingFields) => boolean {
  const table = readArguments(args);
  const mode = String(table.get("x-match")?.[1] ?? "all");
  const conditions = [...table]
    .filter(([name]) => name !== "x-match" && (mode.endsWith("-with-x") || !name.startsWith("x-")))
    .map(([name, value]): ((fields: RoutingFields) => boolean) => {
      if (value[0] === "void") return (fields) => fields.header(name) !== undefined;
      const expected = JSON.stringify(value);
      return (fields) => fields.header(name) === expected;
    });
  if (mode.startsWith("any")) return (fields) => conditions.some((holds) => holds(fields));
  return (fields) => conditions.every((holds) => holds(fields));
}

/**
 * Weighted rendezvous hashing: each destination draws a score from its name and the value, and the lowest wins. Adding
 * or removing a destination moves only that destination's values, and the order of the bindings does not matter.
 */
function toConsistentHash(args: string, bindings: readonly RoutedPlace[]): Matcher {
  const table = readArguments(args);
  const header = table.get("hash-header")?.[1];
  const property = table.get("hash-property")?.[1];
  const nodes = new Map<string, { readonly binding: RoutedPlace; readonly seed: number; readonly weight: number }>();
  for (const binding of bindings) {
    const name = `${binding.destinationType} ${binding.destination}`;
    if (!nodes.has(name)) nodes.set(name, { binding, seed: hash(name), weight: Number(binding.key) });
  }
  return (key, fields) => {
    let value: string | undefined = key;
    if (typeof header === "string") value = fields().header(header);
    else if (typeof property === "string") value = fields().property(property);
    const hashed = hash(value ?? "");
    let lowest = Number.POSITIVE_INFINITY;
    let winner: readonly RoutedPlace[] = [];
    for (const { binding, seed, weight } of nodes.values()) {
      const score = -Math.log((mix(hashed ^ seed) + 0.5) / 2 ** 32) / weight;
      if (score < lowest) {
        lowest = score;
        winner = [binding];
      }
    }
    return winner;
  };
}

/** FNV-1a. Gateways of all versions must agree on this function. */
function hash(text: string): number {
  let state = 0x811c9dc5;
  for (let index = 0; index < text.length; index++) state = Math.imul(state ^ text.charCodeAt(index), 0x01000193);
  return mix(state);
}

/** Spreads each input bit over an unsigned 32-bit result. */
function mix(value: number): number {
  const first = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return (second ^ (second >>> 16)) >>> 0;
}
