/**
 * RabbitMQ's headers for dead-lettered and redelivered messages: `x-death`, its companions, and `x-delivery-count`. An
 * AMQP 1.0 message receives them as annotations and is otherwise unchanged.
 */
import {
  type Properties as Decoded,
  decodeProperties,
  encodeProperties,
  type FieldTable,
  type FieldValue,
  getField,
} from "@amqp/codec";
import { fields } from "@amqp/codec10";
import type { DeadLetter, Death, MessageFormat, PastDeath, Properties, PropertyCodec } from "@amqp/core/ports";
import { annotate } from "./annotate.ts";
import { type Annotated, COPIES, toAnnotated } from "./convert.ts";

const DEATHS_HEADER = "x-death";
const DELIVERY_COUNT_HEADER = "x-delivery-count";
const ACQUIRED_COUNT_HEADER = "x-acquired-count";
/** How many of the first `x-death` entries are newer than an operator's last move. Only those can form a cycle. */
const SINCE_MOVE_HEADER = "x-deaths-since-move";
/** The exchange, queue and reason of the first death and the latest one. */
const DEATH_SUMMARY_HEADER = /^x-(?:first|last)-death-(?:exchange|queue|reason)$/;

/**
 * `x-death` has one entry per queue and reason, latest first. Apart from its count, an entry describes the first death,
 * so that consumers can find the origin of a retried message.
 */
export const toDeadLetter: PropertyCodec["toDeadLetter"] = (message, death, isRerouted, fits): DeadLetter => {
  const { body } = message;
  const { format, headers, expiration, withHeaders } = open(message);
  const before = message.isDeadLetter ? getField(headers, DEATHS_HEADER) : undefined;
  const copiesHeader = format === "amqp-1.0" ? COPIES : "CC";
  const copies = textsOf(getField(headers, copiesHeader));
  const earlier = before?.type === "array" ? before.value.flatMap(tableOf) : [];
  const deaths = withDeath(earlier, death, copies, expiration);
  const sinceMove = message.isDeadLetter ? countSinceMove(headers, earlier, death) : undefined;
  const first = message.isDeadLetter ? headers.filter(([name]) => name.startsWith("x-first-death-")) : [];
  const isKept = (name: string): boolean =>
    name !== DEATHS_HEADER &&
    name !== DELIVERY_COUNT_HEADER &&
    name !== ACQUIRED_COUNT_HEADER &&
    name !== SINCE_MOVE_HEADER &&
    !DEATH_SUMMARY_HEADER.test(name) &&
    !(isRerouted && name === copiesHeader);
  const history: FieldTable = [
    [DEATHS_HEADER, { type: "array", value: deaths.map((value) => ({ type: "table", value })) }],
    ...(first.length === 3 ? first : summary("first", death)),
    ...summary("last", death),
    ...(sinceMove === undefined ? [] : sinceMoveHeader(sinceMove)),
  ];
  const letter = {
    format,
    body,
    copies: isRerouted ? [] : copies,
    deaths: deaths.slice(0, sinceMove).map(toPastDeath),
  } as const;
  const whole = withHeaders(isKept, history);
  if (fits(whole.length, body.length)) return { ...letter, properties: whole };
  // Drop the history rather than the message.
  const bare = withHeaders(isKept, []);
  const isBareEnough = fits(bare.length, body.length);
  return { ...letter, properties: isBareEnough ? bare : withHeaders(() => false, []), isShortened: true };
};

/**
 * The properties of a dead letter that an operator moves: like a rejection, the move lets it pass its earlier queues
 * again.
 */
export function asMoved(letter: Pick<DeadLetter, "properties" | "format" | "body">): Properties {
  return open(letter).withHeaders((name) => name !== SINCE_MOVE_HEADER, sinceMoveHeader(0));
}

function sinceMoveHeader(count: number): FieldTable {
  return [[SINCE_MOVE_HEADER, { type: "int64", value: BigInt(count) }]];
}

/** Includes `death`. Undefined for a message that was never moved. */
function countSinceMove(headers: FieldTable, earlier: readonly FieldTable[], death: Death): number | undefined {
  const field = getField(headers, SINCE_MOVE_HEADER);
  if (field === undefined || !isInteger(field) || field.value < 0) return undefined;
  const recent = earlier.slice(0, Number(field.value)).map(toPastDeath);
  return 1 + recent.filter(({ queue, reason }) => queue !== death.queue || reason !== death.reason).length;
}

/** A quorum queue reports how often a message has returned, and how many of those returns were failures. */
export const withDeliveryCount: PropertyCodec["withDeliveryCount"] = (message, failures, returns) => {
  const counts = fields({
    [ACQUIRED_COUNT_HEADER]: BigInt(returns),
    ...(failures > 0 && { [DELIVERY_COUNT_HEADER]: BigInt(failures) }),
  });
  return annotate(message, counts, failures) ?? message.properties;
};

/** A message whose headers are to be changed: annotations, where it is one of AMQP 1.0. */
interface Open extends Pick<Annotated, "headers" | "withHeaders"> {
  readonly format: MessageFormat;
  readonly expiration: string | undefined;
}

function open({ properties, format, body }: Pick<DeadLetter, "properties" | "format" | "body">): Open {
  const annotated = format === "amqp-1.0" ? annotatedOf(properties, body) : undefined;
  if (annotated !== undefined) {
    const { ttl, headers, withHeaders } = annotated;
    return { format, headers, expiration: ttl === undefined ? undefined : String(ttl), withHeaders };
  }
  // A malformed AMQP 1.0 message counts as having no properties, as it does for consumers.
  const { expiration, headers = [], ...others } = format === "amqp-1.0" ? {} : decoded(properties);
  const withHeaders: Open["withHeaders"] = (isKept, added) => {
    const written = [...headers.filter(([name]) => isKept(name)), ...added];
    return encodeProperties(written.length === 0 ? others : { ...others, headers: written });
  };
  return { format: "amqp-0-9-1", headers, expiration, withHeaders };
}

function annotatedOf(head: Uint8Array, payload: Uint8Array): Annotated | undefined {
  try {
    return toAnnotated({ head, payload });
  } catch {
    return undefined;
  }
}

/** Malformed properties from another NATS client count as absent (HIP §2.2). */
function decoded(properties: Properties): Decoded {
  try {
    return decodeProperties(properties);
  } catch {
    return {};
  }
}

function withDeath(
  before: readonly FieldTable[],
  death: Death,
  copies: readonly string[],
  expiration: string | undefined,
): FieldTable[] {
  const known = before.find((table) => {
    const { queue, reason } = toPastDeath(table);
    return queue === death.queue && reason === death.reason;
  });
  if (known !== undefined) return [countedAgain(known), ...before.filter((table) => table !== known)];
  const keys = [death.routingKey, ...copies].map(longstr);
  const entry: FieldTable = [
    ["count", { type: "int64", value: 1n }],
    ["reason", longstr(death.reason)],
    ["queue", longstr(death.queue)],
    ["time", { type: "timestamp", value: BigInt(Math.floor(death.time / 1000)) }],
    ["exchange", longstr(death.exchange)],
    ["routing-keys", { type: "array", value: keys }],
    ...(expiration === undefined ? [] : [["original-expiration", longstr(expiration)] as const]),
  ];
  return [entry, ...before];
}

/** Increments the count only: the message has lost its expiration since the first death, which the entry preserves. */
function countedAgain(death: FieldTable): FieldTable {
  return death.map(([name, field]) => {
    if (name !== "count") return [name, field];
    return [name, { type: "int64", value: BigInt(isInteger(field) ? field.value : 0) + 1n }];
  });
}

function summary(which: "first" | "last", { exchange, queue, reason }: Death): FieldTable {
  const prefix = `x-${which}-death-`;
  return [
    [`${prefix}exchange`, longstr(exchange)],
    [`${prefix}queue`, longstr(queue)],
    [`${prefix}reason`, longstr(reason)],
  ];
}

function toPastDeath(table: FieldTable): PastDeath {
  const [queue = ""] = textOf(getField(table, "queue"));
  const [reason = ""] = textOf(getField(table, "reason"));
  const count = getField(table, "count");
  return { queue, reason, count: count !== undefined && isInteger(count) ? Number(count.value) : 1 };
}

type Integer = Extract<FieldValue, { readonly value: number | bigint }>;

function isInteger(field: FieldValue): field is Integer {
  return typeof field.value === "bigint" || Number.isInteger(field.value);
}

function tableOf(field: FieldValue): readonly FieldTable[] {
  return field.type === "table" ? [field.value] : [];
}

function textsOf(field: FieldValue | undefined): readonly string[] {
  return field?.type === "array" ? field.value.flatMap(textOf) : [];
}

function textOf(field: FieldValue | undefined): readonly string[] {
  return field?.type === "longstr" && typeof field.value === "string" ? [field.value] : [];
}

function longstr(value: string): FieldValue {
  return { type: "longstr", value };
}
