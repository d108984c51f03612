/** The settings of Azure Service Bus. */

import { group } from "./setting.ts";
import { choice, PORT_OR_NONE, SWITCH } from "./setting-types.ts";

export const SERVICE_BUS_SETTINGS = group("Azure Service Bus", {
  serviceBus: {
    env: "AMQP_SERVICEBUS",
    flag: "--servicebus",
    type: SWITCH,
    isBasic: true,
    about:
      "1 serves Azure Service Bus clients; implied by AMQP_SERVICEBUS_CONFIG; stays on at later starts until you set it to 0",
  },
  serviceBusConfig: {
    env: "AMQP_SERVICEBUS_CONFIG",
    flag: "--servicebus-config",
    value: "FILE",
    about: "Service Bus entities: a file like the emulator's Config.json, or its text (docs/users/servicebus.md)",
  },
  serviceBusKeys: {
    env: "AMQP_SERVICEBUS_KEYS",
    flag: "--servicebus-keys",
    value: "FILE",
    about: "JSON file with Service Bus shared access keys, which replace the emulator's well-known key",
  },
  serviceBusEmulator: {
    env: "AMQP_SERVICEBUS_EMULATOR",
    flag: "--servicebus-emulator",
    type: SWITCH,
    about:
      "1 serves Service Bus to every address as the emulator does, with any key and its default entities, unless a login is set",
  },
  serviceBusDevelopmentIdentity: {
    env: "AMQP_SERVICEBUS_DEVELOPMENT_IDENTITY",
    flag: "--servicebus-development-identity",
    type: SWITCH,
    about: "1 serves Service Bus with TLS and a managed identity for DefaultAzureCredential; only on loopback",
  },
  serviceBusEmulatorKey: {
    env: "AMQP_SERVICEBUS_EMULATOR_KEY",
    flag: "--servicebus-emulator-key",
    value: "WHO",
    fallback: "local",
    type: choice("local", "remote", "always"),
    about:
      "who may use the emulator's key: local (this machine), remote (every address) or always (every address, even if logins are required); local and remote apply only without logins",
  },
  serviceBusExchanges: {
    env: "AMQP_SERVICEBUS_EXCHANGES",
    flag: "--servicebus-exchanges",
    value: "NAME,...",
    about:
      "exchanges whose messages a Service Bus topic of the same name may receive; default: * (all) without logins and keys, else none",
  },
  serviceBusTier: {
    env: "AMQP_SERVICEBUS_TIER",
    flag: "--servicebus-tier",
    value: "TIER",
    about:
      "standard applies the limits of Azure's Standard tier, such as 256 KiB for a message and 100 messages for a transaction",
  },
  serviceBusAdminPort: {
    env: "AMQP_SERVICEBUS_ADMIN_PORT",
    flag: "--servicebus-admin-port",
    value: "PORT",
    type: PORT_OR_NONE,
    about:
      "second Service Bus port, for tools that expect the emulator's administration port; default 5300 if it is free, none disables it",
  },
});
