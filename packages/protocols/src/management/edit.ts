/**
 * Applies an operator's edit to a message of an AMQP queue. The edit names its 0-9-1 form, and the message keeps its
 * format.
 */
import { isDeepStrictEqual } from "node:util";
import { decodeProperties, encodeProperties, getField } from "@amqp/codec";
import { type Entries, lookup, type Message, textOf, type Value } from "@amqp/codec10";
import type { Delivery } from "@amqp/core/ports";
import { contentOf } from "../message/content.ts";
import { nestedHeaderAnnotation, toAmqp10 } from "../message/convert.ts";
import { type Changes, changesTo, type MessageEdit, withChanges } from "../message/edit.ts";
import { fromStored, toStored } from "../message/stored-message.ts";
import { toTable } from "./declarations.ts";
import { fieldLike, valueLike } from "./edited-types.ts";
import { propertiesFromJson, propertiesToJson, toPropertyName } from "./properties.ts";

export type StoredContent = Pick<Delivery, "format" | "properties" | "body">;

/** @throws RangeError | CodecError */
export function applyEdit(stored: StoredContent, edit: MessageEdit): StoredContent {
  const shown = contentOf(stored).properties;
  const properties = editProperties(shown, edit);
  if (stored.format !== "amqp-1.0") return { format: "amqp-0-9-1", properties, body: edit.body ?? stored.body };
  // The conversion loses fields and types, so only the difference between two conversions is applied.
  const original = fromStored({ head: stored.properties, payload: stored.body });
  const before = convert(shown);
  const after = convert(properties);
  const annotations = new Map(diffEntries(before.messageAnnotations, after.messageAnnotations));
  const application = new Map(diffEntries(before.applicationProperties, after.applicationProperties));
  // A header that begins with `x-`, or is nested, converts to an annotation, but may have been an application property.
  for (const [name] of namedEntries(original.applicationProperties)) {
    for (const annotation of [name, nestedHeaderAnnotation(name)].filter((each) => annotations.has(each))) {
      application.set(name, annotations.get(annotation) ?? application.get(name));
      annotations.set(annotation, undefined);
    }
  }
  const edited = withChanges(original, {
    header: diff(Object.entries(before.header ?? {}), Object.entries(after.header ?? {})),
    messageAnnotations: inTypesOf(original.messageAnnotations, annotations),
    properties: diff(Object.entries(before.properties ?? {}), Object.entries(after.properties ?? {})),
    applicationProperties: inTypesOf(original.applicationProperties, application),
    body: edit.body,
  });
  const { head, payload } = toStored(edited);
  return { format: stored.format, properties: head, body: payload };
}

function editProperties(encoded: Uint8Array, edit: MessageEdit): Uint8Array {
  const changes = changesTo(propertiesToJson(encoded), edit.properties);
  if (changes.properties.size + changes.headers.size === 0) return encoded;
  const { headers = [], ...others } = decodeProperties(encoded);
  const replaced = new Set(changes.properties.keys().map(toPropertyName));
  const added = toTable(Object.fromEntries(changes.headers)).map(
    ([name, field]) => [name, fieldLike(getField(headers, name), changes.headers.get(name), field)] as const,
  );
  const table = [...headers.filter(([name]) => !changes.headers.has(name)), ...added];
  return encodeProperties({
    ...Object.fromEntries(Object.entries(others).filter(([name]) => !replaced.has(name))),
    ...decodeProperties(propertiesFromJson(Object.fromEntries(changes.properties))),
    headers: table.length === 0 ? undefined : table,
  });
}

function inTypesOf(entries: Entries | undefined, changes: Changes<Value>): Changes<Value> {
  return new Map(
    [...changes].map(([name, value]) => [name, value === undefined ? value : valueLike(lookup(entries, name), value)]),
  );
}

function convert(properties: Uint8Array): Message {
  return toAmqp10({ properties, body: new Uint8Array(0) }, "", "");
}

type Named<T> = readonly (readonly [string, T])[];

function namedEntries(entries: Entries = []): Named<Value> {
  return entries.map(([key, value]) => [textOf(key) ?? "", value]);
}

function diffEntries(before: Entries | undefined, after: Entries | undefined): Changes<Value> {
  return diff(namedEntries(before), namedEntries(after));
}

function diff<T>(before: Named<T>, after: Named<T>): Changes<T> {
  const old = new Map(before);
  const wanted = new Map(after);
  const names = [...old.keys(), ...wanted.keys()].filter((name) => !isDeepStrictEqual(old.get(name), wanted.get(name)));
  return new Map(names.map((name) => [name, wanted.get(name)]));
}
