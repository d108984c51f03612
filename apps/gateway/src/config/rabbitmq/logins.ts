/** Maps RabbitMQ's default user, its tags and permissions, and the users of loaded definitions onto settings. */
import { readFileSync } from "node:fs";
import { decodeText, isObject, jsonContent, jsonFilesOf, toFile, unreadable } from "@amqp/admin/util";
import { BadSetting, type Gathered, type Given } from "../sources/gather.ts";
import { bad, required, toggle } from "../sources/values.ts";
import { type Conf, take, takeAll } from "./conf.ts";
import { isImageDefault } from "./listeners.ts";

export const RIGHTS: readonly string[] = ["configure", "write", "read"];

interface Context {
  /** The definitions are named by RabbitMQ's settings, not by the gateway's. */
  readonly loadsDefinitions: boolean;
  readonly defaultVhost: string;
  readonly warnings: string[];
}

/** Changes `given`, and takes the keys that it applies out of `conf`. @throws BadSetting */
export function applyLogins(given: Gathered, conf: Conf, context: Context): void {
  const none = take(conf, "loopback_users");
  if (none !== undefined && none.text !== "none")
    throw bad(none, "can only be none", { instead: "write loopback_users.NAME = true" });
  const named = takeAll(conf, "loopback_users.");
  for (const [name, value] of named)
    if (/^$|["'\\,]|\$\(/.test(name))
      throw bad(value, "is not a valid key", { instead: "write one name, without quotes or variables" });
  const local = none === undefined ? named.filter(([, value]) => toggle(value)) : [];
  const guest = named.find(([name]) => name === "guest")?.[1];
  const remoteGuest = none ?? (guest === undefined || toggle(guest) ? undefined : guest);
  Object.assign(given, readLogins(given, conf, remoteGuest, context));
  // The image opens only a guest that the settings define. An imported one has a password that nobody chose for this broker.
  const isGuestLocal = isImageDefault(remoteGuest) && !definesGuest(given);
  const source = local[0]?.[1] ?? none ?? named.find(([, value]) => !(isGuestLocal && isImageDefault(value)))?.[1];
  const names = [...local.map(([name]) => name), ...(isGuestLocal ? ["guest"] : [])];
  if (source !== undefined) given.loopbackUsers ??= { ...source, text: names.join(",") || "none" };
}

function definesGuest(given: Gathered): boolean {
  return [given.user?.text.match(/^([^:]+):/)?.[1], ...namesOf(listedUsers(given))].includes("guest");
}

function readLogins(given: Gathered, conf: Conf, remoteGuest: Given | undefined, context: Context): Gathered {
  const { loadsDefinitions, warnings } = context;
  const [user, password] = [take(conf, "default_user"), take(conf, "default_pass")];
  const rights = readRights(conf, context.defaultVhost);
  const explicit = user ?? password ?? rights?.source;
  const auth = required(given, "auth");
  const ownLogin = given.user?.text.includes(":")
    ? given.user
    : auth.isDefault || auth.text === "users"
      ? undefined
      : auth;
  if (ownLogin !== undefined) {
    if (explicit !== undefined) warnings.push(`${explicit.from} is ignored because ${ownLogin.from} is set`);
    return {};
  }
  const hasOtherAccess =
    !auth.isDefault ||
    given.users ||
    given.oauth ||
    given.certificateLogin ||
    given.natsUrl ||
    given.serviceBusKeys ||
    toggle(required(given, "allowAnonymous"));
  const source =
    explicit ?? (hasOtherAccess ? undefined : remoteGuest) ?? (loadsDefinitions ? given.definitions : undefined);
  if (source === undefined) return {};
  const [name, secret] = [user?.text ?? "guest", password?.text ?? "guest"];
  const defined = definedUsers(given);
  if (explicit === undefined ? defined.length > 0 : defined.includes(name)) {
    if (explicit !== undefined)
      warnings.push(`${explicit.from} is ignored because the definitions have the user ${name}`);
    return { auth: { ...source, text: "users" } };
  }
  if (source === given.definitions) return {};
  checkDefaultUser(user, password);
  if (password?.text === "" && rights === undefined) throw bad(password, "is empty", { instead: "set a password" });
  if (explicit === undefined) {
    warnings.push(
      "on data without users, the administrator guest is created with the default password: set RABBITMQ_DEFAULT_PASS",
    );
    return { user: { ...source, text: "guest:guest", isDefault: true } };
  }
  if (secret === "guest")
    warnings.push(
      `the ${rights ? "user" : "administrator"} ${name} has the default password: set RABBITMQ_DEFAULT_PASS`,
    );
  if (rights === undefined) return { user: { ...source, text: `${name}:${secret}` } };
  const listed = listedUsers(given);
  // An invalid list is reported where it is read.
  if (listed === undefined) return {};
  const restricted = { name, password: secret, tags: rights.tags, permissions: rights.permissions };
  return { users: { ...(given.users ?? rights.source), text: JSON.stringify([...listed, restricted]) } };
}

/** @throws BadSetting */
function checkDefaultUser(user: Given | undefined, password: Given | undefined): void {
  if (user?.text === "") throw bad(user, "is empty", { instead: "set a username" });
  if (user?.text.includes(":")) throw bad(user, "contains a colon", { instead: "use another username" });
  if (password?.text.startsWith("encrypted:"))
    throw bad(password, "is encrypted, which is not supported", { instead: "write $(<FILE) to read it from a file" });
}

/** Undefined if the default user is an administrator with every right. */
function readRights(
  conf: Conf,
  vhost: string,
): { readonly source: Given; readonly tags: readonly string[]; readonly permissions: object } | undefined {
  const named = takeAll(conf, "default_user_tags.");
  const tags = named.length === 0 ? ["administrator"] : named.flatMap(([tag, value]) => (toggle(value) ? tag : []));
  const patterns = RIGHTS.map((right) => take(conf, `default_permissions.${right}`));
  const isAdministrator = tags.includes("administrator") && !tags.includes("impersonator");
  const source = patterns.find((each) => each && each.text !== ".*") ?? (isAdministrator ? undefined : named[0]?.[1]);
  const rights = Object.fromEntries(RIGHTS.map((right, at) => [right, patterns[at]?.text ?? ".*"]));
  return source && { source, tags, permissions: { [vhost]: rights } };
}

/** The users of AMQP_USERS; undefined if it is not a list. */
function listedUsers({ users }: Gathered): readonly unknown[] | undefined {
  try {
    const list: unknown = JSON.parse(users?.text ?? "[]");
    return Array.isArray(list) ? list : undefined;
  } catch {
    return undefined;
  }
}

function definedUsers({ definitions }: Gathered): readonly unknown[] {
  if (definitions === undefined) return [];
  return jsonFilesOf(toFile(definitions)).flatMap((file) => {
    try {
      const content = jsonContent(decodeText(readFileSync(file.path), jsonContent));
      return namesOf(isObject(content) ? content.users : undefined);
    } catch (error) {
      throw new BadSetting(unreadable(file, error));
    }
  });
}

function namesOf(users: unknown): readonly unknown[] {
  return Array.isArray(users) ? users.filter(isObject).map(({ name }) => name) : [];
}
