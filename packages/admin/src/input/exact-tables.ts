/** Keeps the 64-bit integers of field tables, which `JSON.parse` rounds. */
import { isObject } from "./named-file.ts";

type Fields = Readonly<Record<string, unknown>>;

/** 2^53 has 16 digits. */
const LONG_NUMBER = /\d{16}/;

/**
 * Integers beyond 2^53 in `arguments` and `properties.headers` become bigints, which field tables carry as 64-bit
 * integers.
 */
export function withExactTables(body: Fields, text: string): Fields {
  if (!LONG_NUMBER.test(text)) return body;
  const exact: Fields = JSON.parse(text, (_, value: unknown, { source = "" }: { readonly source?: string } = {}) => {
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
