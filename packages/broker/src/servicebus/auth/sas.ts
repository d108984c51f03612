// Shared access signatures: tokens that a client signs with a key for a part of the namespace and a time.
//   SharedAccessSignature sr=<resource>&sig=<signature>&se=<expiry>&skn=<name of the key>
// The signature is the HMAC-SHA256 of the resource as it is written there, a line feed and the expiry, with the key's text.
import { createHmac, timingSafeEqual } from "node:crypto";
import { parseAddress } from "../entities/addresses.ts";

/** What a shared access key of Azure Service Bus can allow. */
export const RIGHTS = ["Listen", "Send", "Manage"] as const;
/** What a key's holder may do. Manage includes the others. */
export type Right = (typeof RIGHTS)[number];

/** A key by which clients of Azure Service Bus sign their tokens, and what it allows. */
export interface SharedAccessKey {
  /** `*`: every name that no other key has, each with a namespace of its own. */
  readonly name: string;
  readonly key: string;
  readonly rights: readonly Right[];
}

/** In every example for Microsoft's emulator: everybody knows it. */
const EMULATOR_KEY: SharedAccessKey = {
  name: "RootManageSharedAccessKey",
  key: "SAS_KEY_VALUE",
  rights: ["Listen", "Send", "Manage"],
};

export const EMULATOR_KEYS: readonly SharedAccessKey[] = [EMULATOR_KEY, { ...EMULATOR_KEY, name: "*" }];

export function isEmulators({ key }: SharedAccessKey): boolean {
  return key === EMULATOR_KEY.key;
}

/** What a token allows. */
export interface Authorization {
  /** The entity with all that is below it; empty for the whole namespace. */
  readonly scope: string;
  readonly rights: readonly Right[];
  /** Where the entities are; empty for the namespace that most share. */
  readonly namespace: string;
  /** Milliseconds since the epoch. */
  readonly expiresAt: number;
}

/** Names of keys that can name a namespace. */
const OWN_NAMESPACE = /^[A-Za-z0-9][A-Za-z0-9._-]{0,49}$/;

/** Checks a token; a sentence where it allows nothing. */
export function authorize(token: string, keys: readonly SharedAccessKey[], now: number): Authorization | string {
  const [scheme, text = ""] = token.split(" ", 2);
  const fields = new Map(text.split("&").map((field) => cut(field)));
  const [sr, sig, se, skn] = ["sr", "sig", "se", "skn"].map((name) => fields.get(name));
  if (scheme !== "SharedAccessSignature" || sr === undefined || sig === undefined || se === undefined) {
    return "this is no shared access signature";
  }
  const keyName = decode(skn ?? "");
  const own = keys.find(({ name }) => name === keyName);
  const key = own ?? (OWN_NAMESPACE.test(keyName) ? keys.find(({ name }) => name === "*") : undefined);
  // The same answer for both: whoever guesses learns no names.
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

/** Whether what is allowed for a scope is allowed for that entity. */
export function covers(scope: string, path: string): boolean {
  return scope === "" || path === scope || path.startsWith(`${scope}/`);
}

function isSigned(resource: string, expiry: string, signature: string, key: string): boolean {
  const wanted = createHmac("sha256", key).update(`${resource}\n${expiry}`).digest();
  const given = Buffer.from(signature, "base64");
  return given.length === wanted.length && timingSafeEqual(given, wanted);
}

function cut(field: string): [string, string] {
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
