/**
 * Describes how a declaration differs from the existing queue or exchange (406), in RabbitMQ's words.
 */
import { type Profile, serves } from "./behaviours.ts";

type Compared = readonly [argument: string, wanted: string | boolean, present: string | boolean];

export interface Difference {
  readonly argument: string;
  readonly wanted: string;
  readonly present: string;
}

/** The first pair that differs. `arguments` are in their canonical form, and the first differing one among them is named. */
export function firstDifference(pairs: readonly Compared[]): Difference | undefined {
  for (const [argument, wanted, present] of pairs) {
    if (wanted === present) continue;
    if (argument !== "arguments") return { argument, wanted: `'${wanted}'`, present: `'${present}'` };
    const different = differentArgument(String(wanted), String(present));
    if (different !== undefined) return different;
  }
  return undefined;
}

const OF_BOTH =
  "dead-letter-exchange|dead-letter-routing-key|expires|max-length|message-ttl|overflow|single-active-consumer";
const OF_ALL = "max-length-bytes|queue-leader-locator";
/** The arguments that RabbitMQ compares, by the type of the queue or exchange. */
const COMPARED: Readonly<Record<string, RegExp>> = {
  classic: new RegExp(`^x-(${OF_ALL}|${OF_BOTH}|max-priority|queue-(mode|version|master-locator))$`),
  quorum: new RegExp(
    `^x-(${OF_ALL}|${OF_BOTH}|dead-letter-strategy|quorum-initial-group-size|delivery-limit|consumer-timeout|delayed-retry-.*)$`,
  ),
  stream: new RegExp(`^x-(${OF_ALL}|max-age|stream-.*|initial-cluster-size)$`),
  "x-federation-upstream": /^(alternate-exchange|x-max-hops)$/,
};

/** The pair of canonical arguments for {@link firstDifference}. `type` is that of the queue or exchange. */
export function comparedArguments(wanted: string, present: string, type: string, profile?: Profile): Compared {
  if (!serves(profile, "lenient-redeclaration") || wanted === present) return ["arguments", wanted, present];
  const pattern = COMPARED[type] ?? /^alternate-exchange$/;
  const compared = (args: string): string => JSON.stringify(readEntries(args).filter(([name]) => pattern.test(name)));
  return ["arguments", compared(wanted), compared(present)];
}

/** The names of the arguments that are stored, but have no effect and are not compared. */
export function ignoredArguments(canonical: string): readonly string[] {
  return readEntries(canonical).flatMap(([name, , marker]) => (marker === undefined ? [] : [name]));
}

export function hasArgument(canonical: string, name: string): boolean {
  return readArguments(canonical).has(name);
}

type Argument = readonly [type: string, value: unknown];

function differentArgument(wanted: string, present: string): Difference | undefined {
  const ours = readArguments(wanted);
  const theirs = readArguments(present);
  for (const argument of new Set([...ours.keys(), ...theirs.keys()])) {
    const one = ours.get(argument);
    const other = theirs.get(argument);
    if (JSON.stringify(one) === JSON.stringify(other)) continue;
    const isValue = one !== undefined && other !== undefined;
    const describe = isValue ? toText : describeArgument;
    return { argument, wanted: describe(one), present: describe(other) };
  }
  return undefined;
}

export function readArguments(canonical: string): ReadonlyMap<string, Argument> {
  return new Map(
    readEntries(canonical).flatMap(([name, value, marker]) => (marker === undefined ? [[name, value]] : [])),
  );
}

function readEntries(canonical: string): readonly (readonly [string, Argument, "ignored"?])[] {
  return canonical === "" ? [] : JSON.parse(canonical);
}

function describeArgument(argument: Argument | undefined): string {
  return argument === undefined ? "none" : `the value ${toText(argument)} of type '${typeOf(argument)}'`;
}

function toText([, value]: Argument = ["void", null]): string {
  return `'${typeof value === "object" ? JSON.stringify(value) : value}'`;
}

/** The canonical form has one type for integers of every width: clients send them in the shorter of these two that holds them. */
function typeOf([type, value]: Argument): string {
  if (type !== "int") return type;
  return Math.abs(Number(value)) < 2 ** 31 ? "signedint" : "long";
}
