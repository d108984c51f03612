import { hasTenants, type NamedFile, toFile } from "@amqp/admin/util";
import type { AuthOptions, ServiceBusTokens } from "@amqp/broker";
import { readTokens } from "../auth/tokens.ts";
import type { Gathered, Given } from "../sources/gather.ts";
import { bad, list, quoted, read, required, toggle } from "../sources/values.ts";

/** The Service Bus settings, and the files with its entities and keys. */
export interface ServiceBusConfig {
  /** Undefined: the stored entities are served. */
  readonly entitiesFile: NamedFile | undefined;
  /** The text of Config.json, in place of a file, and the setting that holds it. */
  readonly entitiesText?: { readonly text: string; readonly from: string };
  /** The folder with the signing key of the development identity; absent: there is none. */
  readonly identityFolder?: string;
  /** The message size limit of the chosen tier, in bytes. */
  readonly messageSize?: number;
  /** The Azure tier whose other limits apply. */
  readonly tier?: "standard";
  /** Undefined: the emulator's key, as far as `emulatorKey` allows. */
  readonly keysFile: NamedFile | undefined;
  /** Who may use the emulator's key. If absent, this machine while nobody has to log in. */
  readonly emulatorKey?: "remote" | "always";
  /** As in Microsoft's emulator, any key under the emulator's key name counts as the emulator's key. */
  readonly acceptsAnyKey?: boolean;
  /** The keys that entities have of their own admit nobody. */
  readonly refusesEntityKeys?: boolean;
  /** The exchanges that topics may read. If absent, all without logins, and none with them. */
  readonly exchanges?: readonly string[] | "*";
  /**
   * The settings for tokens of Microsoft Entra or another issuer. If undefined, only tokens that a key signs are
   * accepted.
   */
  readonly tokens: Omit<ServiceBusTokens, "identities"> | undefined;
  /** A port beside those of AMQP; undefined: the emulator's, where it is free. */
  readonly adminPort: number | "none" | undefined;
}

const STANDARD_TIER_MESSAGE_BYTES = 262_144;
/** An object with a key, possibly after a comment. No path looks like that. */
const JSON_TEXT = /^\s*(\{|\/[/*][^{]*\{)[^"]*"/;

/** Whether AMQP_SERVICEBUS_CONFIG holds the text of Config.json, not its path. */
export function isJsonText({ text }: Given): boolean {
  return JSON_TEXT.test(text);
}

/** @throws BadSetting */
export function hasServiceBus({ serviceBus, serviceBusConfig }: Gathered): boolean {
  return serviceBus === undefined ? serviceBusConfig !== undefined : toggle(serviceBus);
}

/** @throws BadSetting */
export function readServiceBusFiles(
  given: Gathered,
  auth: AuthOptions["kind"] | "nats",
  identityFolder?: string,
): ServiceBusConfig | undefined {
  const {
    serviceBusConfig: entities,
    serviceBusKeys: keys,
    serviceBusAdminPort: adminPort,
    serviceBusTier: tier,
    serviceBusExchanges: exchanges,
  } = given;
  if (!hasServiceBus(given)) {
    const alone = entities ?? keys ?? (adminPort?.text === "none" ? undefined : adminPort) ?? tier ?? exchanges;
    if (alone === undefined) return undefined;
    throw bad(alone, "is for Service Bus, which is off", {
      instead:
        given.serviceBus === undefined
          ? "set AMQP_SERVICEBUS_CONFIG too, or AMQP_SERVICEBUS=1"
          : "set AMQP_SERVICEBUS=1",
    });
  }
  if (hasTenants(auth)) {
    throw bad(
      entities ?? required(given, "serviceBus"),
      `cannot be combined with AMQP_AUTH=${auth}, because Service Bus clients use their own keys`,
      {
        instead: "start another gateway for them, with AMQP_AUTH=none",
      },
    );
  }
  if (tier !== undefined && tier.text.toLowerCase() !== "standard") {
    throw bad(tier, `cannot be ${quoted(tier)}`, { instead: "use standard, or unset it for the limit of NATS" });
  }
  const hasTokens = [given.jwtJwks, given.jwtIssuer, given.jwtAudience].some((setting) => setting !== undefined);
  const isText = entities !== undefined && isJsonText(entities);
  return {
    entitiesFile: entities && !isText ? toFile(entities) : undefined,
    ...(isText && { entitiesText: entities }),
    ...(identityFolder !== undefined && { identityFolder }),
    ...(tier && { tier: "standard", messageSize: STANDARD_TIER_MESSAGE_BYTES }),
    keysFile: keys && toFile(keys),
    ...readEmulatorKey(given, keys),
    ...(given.serviceBusEmulator && { acceptsAnyKey: true }),
    ...(exchanges && { exchanges: exchanges.text === "*" ? "*" : list(exchanges) }),
    tokens: hasTokens ? readTokens(given, "accepting tokens for Service Bus") : undefined,
    adminPort: read(given, "serviceBusAdminPort"),
  };
}

/** @throws BadSetting */
export function readStoredServiceBus(given: Gathered): { readonly storedServiceBus?: "off" | "remote" } {
  if (hasServiceBus(given)) return {};
  if (given.serviceBus !== undefined) return { storedServiceBus: "off" };
  return read(given, "serviceBusEmulatorKey") === "local" ? {} : { storedServiceBus: "remote" };
}

function readEmulatorKey(gathered: Gathered, keys: Given | undefined): Pick<ServiceBusConfig, "emulatorKey"> {
  const [given, emulatorKey] = [required(gathered, "serviceBusEmulatorKey"), read(gathered, "serviceBusEmulatorKey")];
  if (emulatorKey === "always" && keys !== undefined)
    throw bad(given, `cannot be always with ${keys.from}`, { instead: "unset it, and add the key to that file" });
  return emulatorKey === "local" ? {} : { emulatorKey };
}
