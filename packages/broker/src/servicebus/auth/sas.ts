// Shared access signatures: tokens that a client signs with a key for a part of the namespace and a time.
//   SharedAccessSignature sr=<resource>&sig=<signature>&se=<expiry>&skn=<name of the key>
// The signature is the HMAC-SHA256 of the resource as it is written there, a line feed and the expiry, with the key's text.
import { createHmac, timingSafeEqual } from "node:crypto";
import { parseAddress } from "../entities/addresses.ts";

/** The rights of an Azure Service Bus shared access key. */
export const RIGHTS = ["Listen", "Send", "Manage"] as const;
/** A right of a key's holder. Manage includes the others. */
export type Right = (typeof RIGHTS)[number];

/** A key with which Azure Service Bus clients sign their tokens, and its rights. */
export interface SharedAccessKey {
  /** `*`: every name that no other key has, each with a namespace of its own. */
  readonly name: string;
  readonly key: string;
  readonly rights: readonly Right[];
}

/** The well-known key of Microsoft's emulator. */
const EMULATOR_KEY: SharedAccessKey = {
  name: "RootManageSharedAccessKey",
  key: "SAS_KEY_VALUE",
  rights: ["Listen", "Send", "Manage"],
};

export const EMULATOR_KEYS: readonly SharedAccessKey[] = [EMULATOR_KEY, { ...EMULATOR_KEY, name: "*" }];

export function isEmulatorKey({ key }: SharedAccessKey): boolean {
  return key === EMULATOR_KEY.key;
}

/** The access that a token grants. */
export interface Authorization {
  /** An entity path, including the paths below it; empty for the whole namespace. */
  readonly scope: string;
  readonly rights: readonly Right[];
  /** Empty for the default namespace. */
  readonly namespace: string;
  /** Milliseconds since the epoch. */
  readonly expiresAt: number;
}

/** Key names that are valid as namespace names. */
const NAMESPACE_KEY_NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,49}$/;

/** Returns a token's authorization, or the reason for refusing it. */
export function authorize(token: string, keys: readonly SharedAccessKey[], now: number): Authorization | string {
  const [scheme, text = ""] = token.split(" ", 2);
  const fields = new Map(text.split("&").map((field) => splitField(field)));
  const [sr, sig, se, skn] = ["sr", "sig", "se", "skn"].map((name) => fields.get(name));
  if (scheme !== "SharedAccessSignature" || sr === undefined || sig === undefined || se === undefined) {
    return "this is no shared access signature";
  }
  const keyName = decode(skn ?? "");
  const own = keys.find(({ name }) => name === keyName);
  const key = own ?? (NAMESPACE_KEY_NAME.test(keyName) ? keys.find(({ name }) => name === "*") : undefined);
  // One answer for both cases, so that key names cannot be discovered by guessing.
  if (key === undefined || !isSigned(sr, se, decode(sig), key.key)) return "no such key, or it did not sign this token";
  const expiresAt = Number(se) * 1_000;
  if (!(expiresAt > now)) return "the token has expired: check the clock of the client";
  const namespace = own === undefined ? keyName.toLowerCase() : "";
  return { scope: scopeOf(decode(sr)), rights: key.rights, namespace, expiresAt };
}

/** Clients sign `sb://host:port/entity`, a URL with its query, or `host:port` alone. */
function scopeOf(resource: string): string {
  return parseAddress(resource.replace(/\?.*$/s, "").replace(/^[^/:]+:\d+(?=\/|$)/, "")).path;
}

/** Whether a scope includes an entity. */
export function covers(scope: string, path: string): boolean {
  return scope === "" || path === scope || path.startsWith(`${scope}/`);
}

function isSigned(resource: string, expiry: string, signature: string, key: string): boolean {
  const wanted = createHmac("sha256", key).update(`${resource}\n${expiry}`).digest();
  const given = Buffer.from(signature, "base64");
  return given.length === wanted.length && timingSafeEqual(given, wanted);
}

function splitField(field: string): [string, string] {
  const at = field.indexOf("=");
  return at < 0 ? [field, ""] : [field.slice(0, at), field.slice(at + 1)];
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
