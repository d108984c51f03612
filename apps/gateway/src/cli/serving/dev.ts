/** `amqp-gateway dev`: serves with the defaults for a laptop, and prints the addresses that clients need. */

import { CA_PATH } from "@amqp/admin";
import { findNatsServer } from "@amqp/embedded-nats/install";
import { isLoopback } from "@amqp/util";
import { addressesOf, EMULATOR_KEY } from "../../boot/addresses.ts";
import type { Gateway } from "../../boot/boot.ts";
import type { Config } from "../../config/config.ts";
import { readVersion } from "../../version.ts";
import { print, printError } from "../output.ts";
import { serve } from "./serve.ts";

/** Resolves to the exit code. */
export async function serveForDevelopment(config: Config): Promise<number> {
  // The log is quiet, but a download must not look like a hang.
  if (config.nats.kind === "embedded") await findNatsServer({ dataDir: config.nats.dataDir, tell: printError });
  return await serve(config, (gateway) => printBanner(gateway, config));
}

/**
 * Prints only addresses and logins that work. In the image, these are the ones that work from outside the container.
 */
function printBanner(gateway: Gateway, config: Config): void {
  const { nats, management, tls, isImage } = config;
  const { url, tlsUrl, connectionString, managementUrl, natsUrl } = addressesOf(gateway, config);
  const hasCaRoute = isImage && config.serviceBus && tls?.development && gateway.port !== undefined;
  const rows = {
    "Management page": isImage && isLoopback(management?.host ?? "") ? undefined : managementUrl,
    "AMQP 0-9-1, 1.0": [...new Set([url, tlsUrl ?? url])].join(" and "),
    "Service Bus": describeServiceBus(gateway, config, connectionString),
    "CA certificate": hasCaRoute ? `${url.replace("amqp", "http")}${CA_PATH}` : tls?.development?.ca,
    NATS: isImage && nats.kind === "embedded" ? undefined : natsUrl,
    Login: describeLogin(gateway, config),
    Data: nats.kind === "embedded" ? nats.dataDir : undefined,
  };
  const lines = Object.entries(rows).flatMap(([name, value]) => (value ? `  ${name.padEnd(17)}${value}\n` : []));
  const hint = isImage ? "Replace each port with the one on which you have published it." : "Ctrl-C stops it.";
  print(`amqp-gateway ${readVersion()} is ready. ${hint}\n\n${lines.join("")}`);
}

function describeServiceBus({ hasUsers }: Gateway, config: Config, connectionString: string): string | undefined {
  const { serviceBus, auth, isImage } = config;
  if (serviceBus === undefined) return undefined;
  if (serviceBus.keysFile)
    return connectionString.replace(EMULATOR_KEY, "SharedAccessKeyName=NAME;SharedAccessKey=KEY");
  if (serviceBus.emulatorKey === "always") return connectionString;
  if (auth.kind !== "none" || hasUsers) return "needs --servicebus-keys, because logins are required";
  if (isImage && serviceBus.emulatorKey === undefined)
    return "clients outside the container need --servicebus-emulator-key remote";
  return connectionString;
}

function describeLogin({ hasUsers }: Gateway, { auth, isImage }: Config): string {
  if (auth.kind !== "none") return "required";
  if (hasUsers) return "required, because the data has users; --auth none ignores them";
  if (!isImage) return "guest:guest or any other; start with --user to require a login";
  if (auth.isLocalOnly) return "outside the container, only Service Bus is served";
  return "ANY LOGIN IS ACCEPTED, such as guest:guest: publish the ports only where all clients are trusted";
}
