/** Messages as lines of JSON: `--json` of `consume`, `queue peek` and `trace` writes them, and `publish --json` reads them. */
import { isUtf8 } from "node:buffer";
import type { ManagedMessage, MessageToPublish } from "@amqp/broker/internal";
import { isObject } from "../config/named-file.ts";
import { escapeLine } from "./output.ts";

const FIELDS: readonly string[] = [
  "exchange",
  "routing_key",
  "redelivered",
  "time",
  "sequence",
  "properties",
  "typed_headers",
  "payload",
  "payload_encoding",
];

/** A browsed message has a sequence number. */
export type ShownMessage = ManagedMessage & { readonly sequence?: number };

export function toJsonLine(message: ShownMessage): string {
  const { exchange, routingKey, redelivered, time, sequence, properties, typedHeaders, body } = message;
  return escapeLine(
    JSON.stringify({
      exchange,
      routing_key: routingKey,
      redelivered,
      time: new Date(time).toISOString(),
      sequence,
      properties,
      typed_headers: typedHeaders && Buffer.from(typedHeaders).toString("base64"),
      ...payloadToJson(body),
    }),
  );
}

export function payloadToJson(body: Uint8Array): { readonly payload: string; readonly payload_encoding: string } {
  const isText = isUtf8(body);
  return {
    payload: Buffer.from(body).toString(isText ? "utf8" : "base64"),
    payload_encoding: isText ? "string" : "base64",
  };
}

/** `exchange` and `routingKey` replace those of the line. Undefined for a blank line. @throws Error */
export function fromJsonLine(line: Buffer, exchange?: string, routingKey?: string): MessageToPublish | undefined {
  if (!isUtf8(line)) throw new Error("the input is not UTF-8");
  const text = line.toString().trim();
  if (text === "") return undefined;
  const fields: unknown = JSON.parse(text);
  if (!isObject(fields)) throw new Error("a message must be a JSON object");
  const unknown = Object.keys(fields).find((name) => !FIELDS.includes(name));
  if (unknown !== undefined) throw new Error(`unknown field ${unknown}`);
  const string = (name: string): string => {
    const value = fields[name];
    if (typeof value !== "string") throw new Error(`${name} must be a string`);
    return value;
  };
  const { properties = {}, payload_encoding: encoding = "string" } = fields;
  if (!isObject(properties)) throw new Error("properties must be an object");
  if (encoding !== "string" && encoding !== "base64") throw new Error("payload_encoding must be string or base64");
  const body = Buffer.from(string("payload"), encoding === "string" ? "utf8" : "base64");
  if (encoding === "base64" && body.toString("base64") !== fields.payload) throw new Error("payload is invalid base64");
  return {
    exchange: exchange ?? string("exchange"),
    routingKey: routingKey ?? string("routing_key"),
    properties,
    typedHeaders: fields.typed_headers === undefined ? undefined : Buffer.from(string("typed_headers"), "base64"),
    body,
  };
}

/** Splits at line feeds only: node:readline also splits at U+2028, which JSON strings may contain. */
export async function* splitLines(input: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  let pieces: Buffer[] = [];
  for await (let chunk of input) {
    for (let end = chunk.indexOf("\n"); end !== -1; end = chunk.indexOf("\n")) {
      yield Buffer.concat([...pieces, chunk.subarray(0, end)]);
      pieces = [];
      chunk = chunk.subarray(end + 1);
    }
    pieces.push(chunk);
  }
  yield Buffer.concat(pieces);
}
