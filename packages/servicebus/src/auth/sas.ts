// Shared access signatures: tokens that a client signs with a key for a part of the namespace and a time.
//   SharedAccessSignature sr=<resource>&sig=<signature>&se=<expiry>&skn=<name of the key>
// The signature is the HMAC-SHA256 of the resource as it is written there, a line feed and the expiry, with the key's
// text.

import { createHash, createHmac, timingSafeEqual } from "node:crypto";
import { inNamespace, parseAddress, topLevelOf } from "../descriptions/addresses.ts";
import type { Right } from "../descriptions/authorization-rules.ts";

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

/**
 * Microsoft's emulator does not check the key. The other names still do, because they could be an entity's key or a
 * user's name.
 */
const UNCHECKED_KEY: SharedAccessKey = { ...EMULATOR_KEY };
export const UNCHECKED_EMULATOR_KEYS: readonly SharedAccessKey[] = [UNCHECKED_KEY, ...EMULATOR_KEYS];

export const INVALID_SIGNATURE = "InvalidSignature: no such key, or it did not sign this token";

export function isEmulatorKey({ key }: SharedAccessKey): boolean {
  return key === EMULATOR_KEY.key;
}

/** The access that a token grants. */
export interface Authorization {
  /** The key's name or the identity, for the audit log. */
  readonly holder?: string;
  /** An entity path, including the paths below it; empty for the whole namespace. */
  readonly scope: string;
  /**
   * Set for the key of one queue or topic, which never applies to another, even if that one's name is below the scope.
   */
  readonly entity?: string;
  readonly rights: readonly Right[];
  /** Empty for the default namespace. */
  readonly namespace: string;
  /** Milliseconds since the epoch. */
  readonly expiresAt: number;
}

/** Key names that are valid as namespace names. */
const NAMESPACE_KEY_NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,49}$/;

const BAD_NAMESPACE_NAME =
  "SharedAccessKeyName names a namespace: use at most 50 letters, digits, dots, hyphens and underscores, and start with a letter or digit";

/** A key of one queue or topic. */
export interface EntityKey extends SharedAccessKey {
  readonly namespace: string;
  readonly entity: string;
}

export interface TokenContext {
  /** The keys of the entity that the client wants to use. */
  readonly entityKeys: readonly EntityKey[];
  /** Whether a path, including its namespace, leads to any entity. */
  exists(path: string): boolean;
}

const NO_ENTITIES: TokenContext = { entityKeys: [], exists: () => false };

/** Returns a token's authorization, or the reason for refusing it. */
export function authorize(
  token: string,
  keys: readonly SharedAccessKey[],
  now: number,
  { entityKeys, exists }: TokenContext = NO_ENTITIES,
): Authorization | string {
  const [scheme, text = ""] = token.split(" ", 2);
  const fields = new Map(text.split("&").map((field) => splitField(field)));
  const [sr, sig, se, skn] = ["sr", "sig", "se", "skn"].map((name) => fields.get(name));
  if (scheme !== "SharedAccessSignature" || sr === undefined || sig === undefined || se === undefined) {
    return "this is not a shared access signature";
  }
  const keyName = decode(skn ?? "");
  const shared = findKey(keys, keyName);
  const hasSigned = ({ key }: SharedAccessKey): boolean => isSigned(sr, se, decode(sig), key);
  const isShared = shared !== undefined && hasSigned(shared);
  const entityKey = isShared ? undefined : entityKeys.find((each) => each.name === keyName && hasSigned(each));
  const key = isShared ? shared : (entityKey ?? (shared === UNCHECKED_KEY ? shared : undefined));
  // Only a client that has the key learns that the namespace's name is wrong.
  if (key === undefined && shared === undefined && keys.some((each) => each.name === "*" && hasSigned(each)))
    return BAD_NAMESPACE_NAME;
  // One answer for both cases, so that key names cannot be discovered by guessing.
  if (key === undefined) return INVALID_SIGNATURE;
  const expiresAt = Number(se) * 1_000;
  if (!(expiresAt > now)) {
    return `ExpiredToken: The token is expired. Expiration time: '${new Date(expiresAt).toUTCString()}'. Check the client's clock`;
  }
  const namespace = entityKey?.namespace ?? namespaceOfKey(key, keyName);
  const scope = scopeOf(decode(sr), (path) => exists(inNamespace(namespace, path)));
  return {
    holder: keyName,
    scope,
    rights: key.rights,
    namespace,
    expiresAt,
    ...(entityKey && { entity: entityKey.entity }),
  };
}

/** A token for the whole namespace that a key name selects, signed with the emulator's key. */
export function emulatorToken(keyName: string, expiresAt: number): string {
  const resource = encodeURIComponent("sb://localhost/");
  const expiry = Math.ceil(expiresAt / 1_000);
  const signature = createHmac("sha256", EMULATOR_KEY.key).update(`${resource}\n${expiry}`).digest("base64");
  return `SharedAccessSignature sr=${resource}&sig=${encodeURIComponent(signature)}&se=${expiry}&skn=${encodeURIComponent(keyName)}`;
}

function findKey(keys: readonly SharedAccessKey[], keyName: string): SharedAccessKey | undefined {
  const own = keys.find(({ name }) => name === keyName);
  return own ?? (NAMESPACE_KEY_NAME.test(keyName) ? keys.find(({ name }) => name === "*") : undefined);
}

function namespaceOfKey({ name }: SharedAccessKey, keyName: string): string {
  return name === keyName ? "" : keyName.toLowerCase();
}

/**
 * Returns the rights of a client that logs in with a key's name and text, as JMS clients do; empty if they are not a
 * key's. Several entities can have the same key.
 */
export function authorizePassword(
  user: string,
  password: string,
  keys: readonly SharedAccessKey[],
  entityKeys: readonly EntityKey[],
): readonly Authorization[] {
  const digest = (text: string): Buffer => createHash("sha256").update(text).digest();
  // Microsoft's JMS library takes the rest of a connection string for the key.
  const given = [password, password.replace(/;UseDevelopmentEmulator=true;?$/i, "")].map(digest);
  const matches = ({ key }: SharedAccessKey): boolean => given.some((each) => timingSafeEqual(digest(key), each));
  const common = { holder: user, scope: "", expiresAt: Number.POSITIVE_INFINITY };
  const shared = findKey(keys, user);
  if (shared !== undefined && (shared === UNCHECKED_KEY || matches(shared)))
    return [{ ...common, rights: shared.rights, namespace: namespaceOfKey(shared, user) }];
  const own = entityKeys.filter((each) => each.name === user && matches(each));
  return own
    .filter(({ namespace }) => namespace === own[0]?.namespace)
    .map(({ rights, namespace, entity }) => ({ ...common, rights, namespace, entity }));
}

/** Entity names can contain dots too, and a token for a deleted entity must not become one for the namespace. */
const HOST = /^((.+\.)?localhost|\d+(\.\d+){3}|host\.docker\.internal|.+\.servicebus\.windows\.net)$/i;

/**
 * Clients sign a URL, with or without scheme, port and query. In doubt the first segment is an entity: the narrower
 * scope.
 */
function scopeOf(resource: string, exists: (path: string) => boolean): string {
  const url = resource.replace(/\?.*$/s, "");
  const [first = ""] = url.split("/", 1);
  const isHost = !url.includes("://") && (first.includes(":") || (HOST.test(first) && !exists(first.toLowerCase())));
  return parseAddress(isHost ? url.slice(first.length) : url).path;
}

export function appliesTo({ scope, entity }: Authorization, path: string): boolean {
  return covers(scope, path) && (entity === undefined || entity === topLevelOf(path));
}

/** Starts with Azure's wording, which programs match. */
export function lacksRight(right: Right, path: string): string {
  return `Unauthorized access. '${right}' claim(s) are required to perform this operation. The client lacks the right ${right} for '${path}'`;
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
