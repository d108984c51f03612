/** The messages of Azure's REST interface as HTTP headers and JSON batches. */
import { isUtf8 } from "node:buffer";
import { RestError, type RestMessage, type RestValue } from "@amqp/servicebus";

const BATCH_TYPE = "application/vnd.microsoft.servicebus.json";
/** Headers that belong to HTTP or to proxies, and so never stand for a custom property, in either direction. */
const RESERVED_NAMES: ReadonlySet<string> = new Set([
  ...["accept", "authorization", "brokerproperties", "cache-control", "connection", "cookie", "date", "expect"],
  ...["forwarded", "host", "keep-alive", "location", "origin", "pragma", "referer", "refresh", "set-cookie", "te"],
  ...["trailer", "transfer-encoding", "upgrade", "user-agent", "via", "x-ms-retrypolicy"],
]);
const RESERVED_PREFIX = /^(?:accept|access-control|content|if|proxy|sec|x-forwarded)-/i;
const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const NOT_PRINTABLE = /[^ -~]/g;

function isCustom(name: string): boolean {
  return HEADER_NAME.test(name) && !RESERVED_NAMES.has(name.toLowerCase()) && !RESERVED_PREFIX.test(name);
}

/** @param rawHeaders alternating names and values @throws RestError */
export function readMessages(rawHeaders: readonly string[], body: Buffer): readonly RestMessage[] {
  const reserved = new Map<string, string>();
  const userProperties = new Map<string, RestValue>();
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const [name = "", latin1 = ""] = rawHeaders.slice(at, at + 2);
    const bytes = Buffer.from(latin1, "latin1");
    const value = isUtf8(bytes) ? bytes.toString() : latin1;
    if (isCustom(name)) userProperties.set(name, readValue(value));
    else reserved.set(name.toLowerCase(), value);
  }
  const contentType = reserved.get("content-type");
  if (contentType?.toLowerCase().startsWith(BATCH_TYPE) === true) return readBatch(body);
  const brokerProperties = toObject(parseJson(reserved.get("brokerproperties") ?? "{}"), "BrokerProperties");
  return [{ body, contentType, brokerProperties, userProperties }];
}

function readBatch(body: Buffer): readonly RestMessage[] {
  const entries = parseJson(body.toString());
  if (!Array.isArray(entries) || entries.length === 0)
    throw new RestError(400, "A batch must be a JSON array of messages.");
  return entries.map((entry: unknown) => {
    const { Body, BrokerProperties, UserProperties } = toObject(entry, "A message of a batch");
    if (typeof Body !== "string") throw new RestError(400, "Body must be a string.");
    const userProperties = new Map<string, RestValue>();
    for (const [name, value] of Object.entries(toObject(UserProperties ?? {}, "UserProperties"))) {
      if (typeof value === "object" && value !== null)
        throw new RestError(400, `${name} must be a string, number or boolean.`);
      userProperties.set(name, Number.isSafeInteger(value) ? BigInt(value as number) : (value as RestValue));
    }
    return {
      body: Buffer.from(Body),
      brokerProperties: toObject(BrokerProperties ?? {}, "BrokerProperties"),
      userProperties,
    };
  });
}

/** A quoted value is a date or a string; an unquoted one is a boolean or a number if it can be. */
function readValue(text: string): RestValue {
  if (/^-?(?:0|[1-9]\d{0,18})$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text)) return BigInt(text);
  const value = parseJson(text);
  if (typeof value === "boolean" || Number.isFinite(value)) return value as boolean | number;
  if (typeof value !== "string") return text;
  return value.endsWith(" GMT") && new Date(value).toUTCString() === value ? new Date(value) : value;
}

/** Omits custom properties whose names cannot be headers. */
export function toHeaders({
  body,
  contentType,
  brokerProperties,
  userProperties,
}: RestMessage): Record<string, string> {
  const custom = [...userProperties].filter(([name]) => isCustom(name));
  return {
    ...Object.fromEntries(custom.map(([name, value]) => [name, writeValue(value)])),
    BrokerProperties: writeValue(brokerProperties),
    "Content-Type": contentType?.replace(NOT_PRINTABLE, "") ?? "application/octet-stream",
    "Content-Length": String(body.length),
  };
}

/** JSON in printable ASCII. */
function writeValue(value: unknown): string {
  if (typeof value === "bigint") return String(value);
  const json = JSON.stringify(value instanceof Date ? value.toUTCString() : value);
  return json.replace(NOT_PRINTABLE, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Parses JSON. Undefined for invalid JSON. */
function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function toObject(value: unknown, name: string): Readonly<Record<string, unknown>> {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as Record<string, unknown>;
  throw new RestError(400, `${name} must be a JSON object.`);
}
