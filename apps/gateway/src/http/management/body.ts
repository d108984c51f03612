/** Fields of a request's JSON body. Tools send numbers and booleans as strings too, as `rabbitmqadmin` does. */
import type { JsonObject } from "@amqp/broker/internal";
import { decodeText, jsonContent } from "../../config/encoding.ts";
import { isObject } from "../../config/named-file.ts";
import { badRequest } from "./answer.ts";

export type Body = Readonly<Record<string, unknown>>;

/** 2^53 has 16 digits. */
const LONG_NUMBER = /\d{16}/;

/** An empty body is an empty object. `isFile`: the body is a user's file, which may have comments or be UTF-16. */
export function parseBody(bytes: Buffer, isFile: boolean): Body {
  const text = bytes.toString("utf8");
  if (text.trim() === "") return {};
  let body: unknown;
  try {
    body = isFile ? jsonContent(decodeText(bytes, jsonContent)) : JSON.parse(text);
  } catch (error) {
    throw badRequest(`the body is no JSON: ${error instanceof Error ? error.message : error}`);
  }
  if (!isObject(body)) throw badRequest("the body is no JSON object");
  return isFile || !LONG_NUMBER.test(text) ? body : withExactTables(body, text);
}

/** Integers beyond 2^53 in `arguments` and `properties.headers` become bigints, which field tables carry as 64-bit integers. */
function withExactTables(body: Body, text: string): Body {
  const exact: Body = JSON.parse(text, (_, value: unknown, { source = "" }: { readonly source?: string } = {}) => {
    if (Number.isSafeInteger(value) || !/^-?\d{1,19}$/.test(source)) return value;
    const integer = BigInt(source);
    return BigInt.asIntN(64, integer) === integer ? integer : value;
  });
  const { properties } = body;
  const headers = isObject(exact.properties) ? exact.properties.headers : undefined;
  return {
    ...body,
    ...(isObject(exact.arguments) && { arguments: exact.arguments }),
    ...(isObject(properties) && isObject(headers) && { properties: { ...properties, headers } }),
  };
}

export function text(body: Body, name: string, absent?: string): string {
  const value = body[name] ?? absent;
  if (typeof value === "string") return value;
  throw badRequest(value === undefined ? `${name} is missing` : `${name} is not a string`);
}

export function optionalText(body: Body, name: string): string | undefined {
  return body[name] === undefined ? undefined : text(body, name);
}

/** A misspelled filter must not select every message. */
export function onlyFields(body: Body, known: readonly string[]): void {
  const unknown = Object.keys(body).find((name) => !known.includes(name));
  if (unknown !== undefined) throw badRequest(`unknown field ${JSON.stringify(unknown)}: use ${known.join(", ")}`);
}

export function flag(body: Body, name: string, absent: boolean): boolean {
  const value = body[name] ?? absent;
  if (typeof value === "boolean") return value;
  if (value === "true" || value === "false") return value === "true";
  throw badRequest(`${name} is ${JSON.stringify(value)}: use true or false`);
}

export function count(body: Body, name: string, { least, most }: { least: number; most: number }): number {
  const value = Number(body[name] ?? Number.NaN);
  if (Number.isInteger(value) && value >= least && value <= most) return value;
  throw badRequest(`${name} is ${JSON.stringify(body[name])}: use a whole number, ${least} to ${most}`);
}

export function object(body: Body, name: string): JsonObject {
  const value = body[name] ?? {};
  // PHP's empty array is an empty table.
  if (Array.isArray(value) && value.length === 0) return {};
  if (isObject(value)) return value;
  throw badRequest(`${name} is no JSON object`);
}
