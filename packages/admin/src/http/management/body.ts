/** Parses a request's JSON body. */
import { decodeText, jsonContent } from "../../input/encoding.ts";
import { isObject } from "../../input/named-file.ts";
import { badRequest } from "./answer.ts";

export type Body = Readonly<Record<string, unknown>>;

/** 2^53 has 16 digits. */
const LONG_NUMBER = /\d{16}/;

/** An empty body is an empty object. `isFile`: the body is a user's file, which may have comments or be UTF-16. */
export function parseBody(bytes: Buffer, { isFile }: { readonly isFile: boolean }): Body {
  const text = bytes.toString("utf8");
  if (text.trim() === "") return {};
  let body: unknown;
  try {
    body = isFile ? jsonContent(decodeText(bytes, jsonContent)) : JSON.parse(text);
  } catch (error) {
    throw badRequest(`the body is not valid JSON: ${error instanceof Error ? error.message : error}`);
  }
  if (!isObject(body)) throw badRequest("the body is not a JSON object");
  return isFile || !LONG_NUMBER.test(text) ? body : withExactTables(body, text);
}

/** The field `file` of a form, as RabbitMQ's page and `curl -F` send it; any other body as it is. @throws Failure */
export async function uploadedFile(bytes: Buffer, type = ""): Promise<Buffer> {
  if (!/^multipart\/form-data\b/i.test(type)) return bytes;
  const form = await new Response(bytes, { headers: { "content-type": type } }).formData().catch(() => undefined);
  const file = form?.get("file");
  if (file === undefined || file === null) throw badRequest("the form is malformed, or has no field named file");
  return typeof file === "string" ? Buffer.from(file) : Buffer.from(await file.arrayBuffer());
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
