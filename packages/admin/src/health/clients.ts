/** Names clients in the texts and labels of health warnings. */
import { type ConnectionDescription, clientNameOf, hostOf } from "@amqp/core/ports";

export interface NamedClient {
  /**
   * The name that the client gave its connection, or else its user or library, and its host. It stays the same after a
   * reconnect.
   */
  readonly name: string;
  readonly user: string;
  /** Its address and port. */
  readonly peer: string;
}

export function toClient(connection: Pick<ConnectionDescription, "user" | "peer" | "clientProperties">): NamedClient {
  return { name: clientNameOf(connection), user: connection.user, peer: connection.peer };
}

/** `client billing (user app, 10.0.0.7:50412) and 2 others` */
export function describeClients(clients: readonly NamedClient[]): string {
  const [first] = clients;
  if (first === undefined) return "a client";
  const others = new Set(clients.map(({ peer }) => peer)).size - 1;
  return `client ${identify(first)}${others === 0 ? "" : ` and ${others} ${others === 1 ? "other" : "others"}`}`;
}

function identify({ name, user, peer }: NamedClient): string {
  const host = hostOf(peer);
  // An unnamed client's name already has its user and host, and lacks only the port.
  if (user === "" ? name.endsWith(`@${host}`) : name === `${user}@${host}`) return name + peer.slice(host.length);
  return `${name} (${user === "" ? "" : `user ${user}, `}${peer})`;
}
