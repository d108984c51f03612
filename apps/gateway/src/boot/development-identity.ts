/** Opens the development identity of Service Bus, and tells the user how applications reach it. */
import cluster from "node:cluster";
import type { ManagedIdentity } from "@amqp/admin/managed-identity";
import type { Config } from "../config/config.ts";
import type { Logger } from "../telemetry/log.ts";

/** Opens the managed identity for development. Undefined unless it is configured. @throws BootError */
export async function openIdentity({ serviceBus }: Pick<Config, "serviceBus">): Promise<ManagedIdentity | undefined> {
  const folder = serviceBus?.identityFolder;
  if (folder === undefined) return undefined;
  return await (await import("@amqp/admin/managed-identity")).ManagedIdentity.open(folder);
}

export function announceIdentity(
  identity: ManagedIdentity,
  { host, tls }: Config,
  { port, tlsPort }: Readonly<Record<"port" | "tlsPort", number | undefined>>,
  log: Logger,
): void {
  if (cluster.isWorker) return;
  const address = host.includes(":") ? `[${host}]` : host;
  const origin = port === undefined ? `https://${address}:${tlsPort}` : `http://${address}:${port}`;
  const ca = tls?.development?.ca;
  const variables = {
    ...identity.variables(origin),
    ...(ca !== undefined && { NODE_EXTRA_CA_CERTS: ca, SSL_CERT_FILE: ca }),
  };
  const assignments = Object.entries(variables).map(
    ([name, value]) => `${name}=${/^[\w:/.-]+$/.test(value) ? value : JSON.stringify(value)}`,
  );
  const namespace = `${address}:${tlsPort}`;
  // With a credential, the SDK for .NET ignores the namespace's port. Those for Go and Python take it for a part of the
  // host's name, and Python's trusts only certifi.
  const otherPort = (text: string): string => (tlsPort === 5671 ? "" : text);
  const sdks = [
    `in .NET sb://${namespace}${otherPort(", also as CustomEndpointAddress")}`,
    `in Go ${address}${otherPort(`, with CustomEndpoint "${namespace}"`)}`,
    `in Python ${address}${otherPort(`, with custom_endpoint_address "sb://${namespace}" and the package websocket-client`)}` +
      (ca === undefined ? "" : `, with connection_verify "${ca}"`),
  ];
  log.info(
    { namespace },
    `DefaultAzureCredential reaches the namespace ${namespace} (${sdks.join("; ")}) with ${assignments.join(" ")}`,
  );
}
