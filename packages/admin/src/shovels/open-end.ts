/** Opens an AMQP end of a shovel, on this broker or on another one. */
import type { BrokerManagement } from "@amqp/broker/managed";
import { isLoginRefused, type Management } from "@amqp/protocols";
import type { ShovelEnd } from "./definition.ts";
import { type LocalEndpoint, type LocalEndpointOptions, localEndpoint } from "./endpoint.ts";
import type { PumpRoute } from "./pump-route.ts";
import { type AmqpUri, isAllowed } from "./uri.ts";

export interface EndOptions extends LocalEndpointOptions {
  readonly broker: BrokerManagement;
  /** The other brokers that shovels may connect to. */
  readonly hosts: readonly string[];
}

/** Opens the first of the URIs that can be reached. */
export function opener({ uris }: ShovelEnd, name: string, options: EndOptions): PumpRoute["openSource"] {
  return async (lost, signal) => {
    const reasons: string[] = [];
    for (const uri of uris) {
      try {
        if (!isAllowed(uri, options.hosts)) throw new Error(`AMQP_SHOVEL_HOSTS does not list the host of ${uri.shown}`);
        if (uri.host === "") return await openLocal(uri, options);
        const [{ RemoteConnection }, { RemoteEndpoint }] = await Promise.all([
          import("./remote-connection.ts"),
          import("./remote.ts"),
        ]);
        const connection = await RemoteConnection.open(uri, `Shovel ${name}`, signal);
        return await RemoteEndpoint.open(connection, lost, { isSole: true });
      } catch (error) {
        reasons.push((error as Error).message);
      }
    }
    throw new Error(reasons.join("; "));
  };
}

/** A URI without a login has every right. Who may store one is checked when it is stored. */
export async function openLocal(
  { user, password = "", vhost, shown }: AmqpUri,
  options: EndOptions,
): Promise<LocalEndpoint> {
  const { broker } = options;
  const login =
    user === undefined
      ? undefined
      : await broker.logIn({ mechanism: "PLAIN", user, password, peer: "shovel:0", isLocal: true });
  if (login !== undefined && isLoginRefused(login)) throw new Error(`the login of ${shown} was refused`);
  let management: Management | undefined;
  try {
    management = await (login ?? broker).manage(vhost);
  } finally {
    if (management === undefined) login?.leave();
  }
  if (management === undefined)
    throw new Error(`the virtual host of ${shown} does not exist, or its user has no access`);
  return localEndpoint(management, vhost, options, () => login?.leave());
}
