/**
 * Restores the types of an edited header at any depth. An edit is JSON, which has fewer types than the message: a value
 * that is as it was shown stays as it is, and a changed one takes the type of the one that it replaces, if it fits.
 */
import type { FieldValue } from "@amqp/codec";
import {
  arrayOf,
  type Content,
  type Entries,
  elements,
  type PrimitiveName,
  type Typed,
  textOf,
  typed,
  typeOf,
  type Value,
} from "@amqp/codec10";
import { toField } from "../message/convert.ts";
import { inTypeOf } from "../message/edit.ts";
import { type JsonObject, tableToJson } from "../message/json.ts";

/** For AMQP 0-9-1. `field` is `json` in its natural types. */
export function fieldLike(replaced: FieldValue | undefined, json: unknown, field: FieldValue): FieldValue {
  if (replaced === undefined) return field;
  if (shown(replaced) === stringify(json)) return replaced;
  if (replaced.type === "table" && field.type === "table") {
    const old = new Map(replaced.value.toReversed());
    const value = field.value.map(
      ([name, item]) => [name, fieldLike(old.get(name), (json as JsonObject)[name], item)] as const,
    );
    return { type: "table", value };
  }
  if (replaced.type === "array" && field.type === "array") {
    const items = json as readonly unknown[];
    const old = counterparts(replaced.value, shown, items.map(stringify));
    return { type: "array", value: field.value.map((item, at) => fieldLike(old[at], items[at], item)) };
  }
  return inTypeOf(replaced, json) ?? field;
}

/**
 * For AMQP 1.0. `value` is converted from the result of {@link fieldLike}, so it lacks only the types that 0-9-1 lacks.
 */
export function valueLike(replaced: Value | undefined, value: Value): Value {
  if (replaced === undefined) return value;
  if (shownValue(replaced) === shownValue(value) && toField(replaced).type === toField(value).type) return replaced;
  const old = toTyped(replaced);
  const wanted = toTyped(value);
  if (old.type === "described") return { ...old, value: valueLike(old.value, value) };
  if (old.type === "ulong" && wanted.type === "long" && wanted.value >= 0n) return typed("ulong", wanted.value);
  // 0-9-1 has no integer from 2^63, so such a one was converted to its digits.
  if (old.type === "ulong" && old.value >= 2n ** 63n && typeof value === "string" && isUlong(value))
    return typed("ulong", BigInt(value));
  if (old.type === "map" && wanted.type === "map") return typed("map", entriesLike(old.value, wanted.value));
  if (old.type === "list" && wanted.type === "list") return itemsLike(old.value, wanted.value);
  if (old.type === "array" && wanted.type === "list") return toArray(itemsLike(elements(old.value), wanted.value));
  return value;
}

const isUlong = (text: string): boolean => /^\d{1,20}$/.test(text) && BigInt(text) < 2n ** 64n;

/** An entry whose key is no text was not shown, so the edit cannot have removed it. */
function entriesLike(replaced: Entries, entries: Entries): Entries {
  const old = new Map(replaced.map((entry) => [textOf(entry[0]), entry]));
  const edited = entries.map(([key, value]) => {
    const [oldKey = key, oldValue] = old.get(textOf(key)) ?? [];
    return [oldKey, valueLike(oldValue, value)] as const;
  });
  return [...edited, ...replaced.filter(([key]) => textOf(key) === undefined)];
}

function itemsLike(replaced: readonly Value[], items: readonly Value[]): readonly Value[] {
  const old = counterparts(replaced, shownValue, items.map(shownValue));
  return items.map((item, at) => valueLike(old[at], item));
}

/** Items of different types, and described ones, stay a list. */
function toArray(items: readonly Value[]): Value {
  const [type, ...others] = new Set(items.map(typeOf));
  if (type === undefined || type === "described" || others.length > 0) return items;
  return arrayOf(
    type,
    items.map((item) => toTyped(item).value as Content[PrimitiveName]),
  );
}

/** The old item that each wanted one replaces. If items were added or removed, their positions may have moved. */
function counterparts<T>(old: readonly T[], show: (item: T) => string, wanted: readonly string[]): (T | undefined)[] {
  if (old.length === wanted.length) return [...old];
  const unchanged = new Map(old.map((item) => [show(item), item]));
  return wanted.map((text, at) => unchanged.get(text) ?? old[Math.min(at, old.length - 1)]);
}

function toTyped(value: Value): Extract<Value, { readonly type: string }> {
  return typeof value === "object" && value !== null && "type" in value
    ? value
    : ({ type: typeOf(value), value } as Typed);
}

function shown(field: FieldValue): string {
  return stringify(tableToJson([["field", field]]).field);
}

function shownValue(value: Value): string {
  return shown(toField(value));
}

/** A bigint differs from the string that shows a long integer. */
function stringify(json: unknown): string {
  return JSON.stringify(json, (_, value: unknown) => (typeof value === "bigint" ? `${value}n` : value));
}
