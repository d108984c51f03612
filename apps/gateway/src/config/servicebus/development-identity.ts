/** Reads AMQP_SERVICEBUS_DEVELOPMENT_IDENTITY, which gives every right to programs on this machine. */
import { join, resolve } from "node:path";
import { dataFolder, type Machine } from "@amqp/embedded-nats/util";
import { isLoopback } from "@amqp/util";
import type { Gathered } from "../sources/gather.ts";
import { bad, required, toggle } from "../sources/values.ts";

/**
 * Turns on Service Bus and TLS with the identity. The setting is left in the result only if it is on.
 * @throws BadSetting
 */
export function withDevelopmentIdentity({ serviceBusDevelopmentIdentity: setting, ...given }: Gathered): Gathered {
  if (setting === undefined || !toggle(setting)) return given;
  const host = required(given, "host");
  if (!isLoopback(host.text)) {
    throw bad(setting, `works only on a loopback address, but ${host.from} is ${host.text}`, {
      instead: "keep a loopback address, or accept a real issuer's tokens with AMQP_JWT_JWKS",
    });
  }
  const turnedOff = given.serviceBus !== undefined && !toggle(given.serviceBus) ? given.serviceBus : undefined;
  const conflict = given.trustedProxies ?? given.jwtJwks ?? given.jwtIssuer ?? given.jwtAudience ?? turnedOff;
  if (conflict !== undefined)
    throw bad(setting, `cannot be combined with ${conflict.from}`, { instead: "unset one of them" });
  const on = { text: "1", from: setting.from };
  const hasCertificate = given.tlsCert !== undefined || (given.tlsDevelopment?.text ?? "0") !== "0";
  return {
    ...given,
    serviceBus: on,
    serviceBusDevelopmentIdentity: on,
    ...(!hasCertificate && { tlsDevelopment: on }),
  };
}

/** The folder with the identity's signing key; undefined if there is no such identity. */
export function readIdentityFolder(
  { serviceBusDevelopmentIdentity, dataDir }: Gathered,
  machine: Machine,
): string | undefined {
  return (
    serviceBusDevelopmentIdentity &&
    join(dataDir === undefined ? dataFolder(machine) : resolve(dataDir.text), "identity")
  );
}
