/** The objects that the HTTP API, definitions files and the command line all accept. Unknown fields are ignored. */
import * as v from "valibot";
import { flag, InvalidInput, integer, oneOf, table, text } from "./fields.ts";

export const optionalTable = v.nullish(table, () => ({}));

export const Queue = v.object({
  durable: v.nullish(flag, true),
  auto_delete: v.nullish(flag, false),
  arguments: optionalTable,
});

export const Exchange = v.object({
  type: v.nullish(text, "direct"),
  internal: v.nullish(flag, false),
  ...Queue.entries,
});

export const Binding = v.object({ routing_key: v.nullish(text, ""), arguments: optionalTable });

export const Policy = v.object({
  pattern: text,
  "apply-to": v.nullish(text, "all"),
  definition: optionalTable,
  priority: v.nullish(integer(), 0),
});

export const Content = v.object({
  properties: optionalTable,
  payload: text,
  payload_encoding: v.nullish(oneOf("string", "base64")),
});

/** Node.js skips what is not base64, and would store garbage. @throws InvalidInput */
export function decodePayload({
  payload,
  payload_encoding,
}: Omit<v.InferOutput<typeof Content>, "properties">): Buffer {
  if (payload_encoding !== "base64") return Buffer.from(payload);
  const bytes = Buffer.from(payload, "base64");
  const bare = payload.replace(/[\s=]+/g, "");
  if (bare === bytes.toString("base64").replaceAll("=", "") || bare === bytes.toString("base64url")) return bytes;
  throw new InvalidInput("payload is invalid base64");
}
