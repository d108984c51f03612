import { type NamedFile, toFile } from "@amqp/admin/util";
import type { AuthOptions as BrokerAuth } from "@amqp/broker";
import type { Logins } from "../rabbitmq/logins.ts";
import { servesOnlyServiceBusRemotely } from "../servicebus/emulator.ts";
import { hasServiceBus } from "../servicebus/service-bus-config.ts";
import type { SettingName } from "../settings/settings.ts";
import type { Gathered, Given } from "../sources/gather.ts";
import { bad, list, needed, profileHas, quoted, read } from "../sources/values.ts";
import { readTokens } from "./tokens.ts";
import { readAuthMode, readUsers } from "./users.ts";

/** Who may connect. In mode `nats` the accounts file has not been read yet. */
export type AuthConfig = BrokerAuth | { readonly kind: "nats"; readonly accountsFile: NamedFile };

/** Settings without a default, and the auth mode that each one implies. */
const AUTH_MODE_OF_SETTING: readonly (readonly [SettingName, AuthConfig["kind"]])[] = [
  ["vhosts", "none"],
  ["jwtJwks", "jwt"],
  ["jwtIssuer", "jwt"],
  ["jwtAudience", "jwt"],
  ["natsAccounts", "nats"],
];
/** Logins of the gateway to NATS, which the file of accounts holds. */
const NATS_LOGIN_SETTINGS = ["natsCreds", "natsUser", "natsPassword", "natsToken", "natsNkey"] as const;

/** @throws BadSetting */
export function readAuth(given: Gathered, logins: Logins = {}): AuthConfig {
  const { defaultUser, importedUsers, keepsImportedGuestLocal } = logins;
  const mode = read({ auth: readAuthMode(given) }, "auth");
  // These modes have the virtual hosts and Service Bus settings of `none`.
  const family = mode === "users" || mode === "keys" ? "none" : mode;
  for (const [name, kind] of AUTH_MODE_OF_SETTING) {
    const alone = given[name];
    const isForServiceBus = kind === "jwt" && family === "none" && hasServiceBus(given);
    if (alone === undefined || family === kind || isForServiceBus) continue;
    throw bad(alone, `applies only to AMQP_AUTH=${kind}`, { instead: "set that too, or unset this" });
  }
  const hosts = given.vhosts && readVirtualHosts(given.vhosts, profileHas(given, "escaped-names"));
  if (servesOnlyServiceBusRemotely(given)) return { ...hosts, kind: "none", isLocalOnly: true };
  if (mode === "none" || mode === "keys") return { ...hosts, kind: mode };
  if (mode === "users") {
    const users = readUsers(given, defaultUser?.isCreated ? defaultUser.user : undefined);
    return {
      ...hosts,
      kind: "users",
      users,
      ...(defaultUser?.isCreated === false && { keptDefaultUser: defaultUser.user }),
      ...(importedUsers?.includes("guest") && { importsGuest: true }),
      ...(keepsImportedGuestLocal && { keepsImportedGuestLocal }),
    };
  }
  if (mode === "nats") return readNats(given);
  return { kind: "jwt", orgClaim: needed(given, "jwtOrgClaim").text, ...readTokens(given, "AMQP_AUTH=jwt") };
}

function readVirtualHosts(given: Given, allowsAnyName: boolean): AuthConfig & { readonly kind: "none" } {
  const vhosts = list(given);
  if (vhosts.length === 1 && vhosts[0] === "*") return { kind: "none", vhosts: "*" };
  if (allowsAnyName && !vhosts.includes("*")) return { kind: "none", vhosts: vhosts.filter((name) => name !== "/") };
  if (vhosts.every((name) => /^[A-Za-z0-9_-]{1,63}$/.test(name))) return { kind: "none", vhosts };
  throw bad(given, `cannot be ${quoted(given)}`, {
    instead: "use names of 1 to 63 of A-Z a-z 0-9 _ -, separated by commas, or * alone",
  });
}

/** The settings of `AMQP_AUTH=nats`. @throws BadSetting */
export function readNats(given: Gathered): AuthConfig & { readonly kind: "nats" } {
  if (given.natsUrl === undefined) {
    const about = "the embedded nats-server takes its users from AMQP_USER";
    throw bad({ text: "", from: "NATS_URL" }, "is missing", { instead: `AMQP_AUTH=nats needs it, because ${about}` });
  }
  for (const name of NATS_LOGIN_SETTINGS) {
    const other = given[name];
    if (other === undefined) continue;
    throw bad(other, "sets a single login, but AMQP_AUTH=nats needs one for each account", {
      instead: "write it into the file that AMQP_NATS_ACCOUNTS names, and unset this",
    });
  }
  return { kind: "nats", accountsFile: toFile(needed(given, "natsAccounts", "AMQP_AUTH=nats")) };
}
