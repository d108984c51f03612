/** `amqp-gateway dev`: serves with the defaults for a laptop, and prints the addresses that clients need. */
import { addressesOf, EMULATOR_KEY } from "../boot/addresses.ts";
import type { Gateway } from "../boot/boot.ts";
import type { Config } from "../config/config.ts";
import { findNatsServer } from "../nats/install/nats-server.ts";
import { readVersion } from "../version.ts";
import { print, printError } from "./output.ts";
import { serve } from "./serve.ts";

/** Resolves to the exit code. */
export async function serveForDevelopment(config: Config): Promise<number> {
  // The log is quiet, but a download must not look like a hang.
  if (config.nats.kind === "embedded") await findNatsServer({ tell: printError });
  return await serve(config, (gateway) => printBanner(gateway, config));
}

function printBanner(gateway: Gateway, config: Config): void {
  const { auth, nats, serviceBus } = config;
  const { url, tlsUrl, connectionString, managementUrl, natsUrl } = addressesOf(gateway, config);
  const isOpen = auth.kind === "none";
  const ownKey =
    serviceBus?.keysFile && connectionString.replace(EMULATOR_KEY, "SharedAccessKeyName=NAME;SharedAccessKey=KEY");
  const acceptsEmulatorKey = isOpen || serviceBus?.emulatorKey === "always";
  const rows = {
    "Management page": managementUrl,
    "AMQP 0-9-1, 1.0": [...new Set([url, tlsUrl ?? url])].join(" and "),
    "Service Bus":
      serviceBus && (ownKey ?? (acceptsEmulatorKey ? connectionString : "with logins, it needs --servicebus-keys")),
    NATS: natsUrl,
    Login: isOpen ? "guest:guest or any other, unless you have added users" : "required",
    Data: nats.kind === "embedded" ? nats.dataDir : undefined,
  };
  const lines = Object.entries(rows).flatMap(([name, value]) => (value ? `  ${name.padEnd(17)}${value}\n` : []));
  print(`amqp-gateway ${readVersion()} is ready. Ctrl-C stops it.\n\n${lines.join("")}`);
}
