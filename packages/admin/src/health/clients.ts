/** Names clients in the texts and labels of health warnings. */
import type { ConnectionDescription } from "@amqp/core/ports";

const MAX_NAME_LENGTH = 80;
/** AMQP 1.0 libraries name a container at random unless they are given a name. */
const UUID = /[\da-f]{8}(-?[\da-f]{4}){3}-?[\da-f]{12}/i;

export interface NamedClient {
  /** The name that the client gave its connection, or else its user or library, and its host. It stays the same after a reconnect. */
  readonly name: string;
  readonly user: string;
  /** Its address and port. */
  readonly peer: string;
}

export function toClient(connection: Pick<ConnectionDescription, "user" | "peer" | "clientProperties">): NamedClient {
  const { user, peer, clientProperties } = connection;
  const { connection_name: given, product } = clientProperties;
  const isNamed = typeof given === "string" && given !== "" && !UUID.test(given);
  const name = isNamed ? given : `${user || (typeof product === "string" ? product : "anonymous")}@${hostOf(peer)}`;
  return { name: [...name.slice(0, 2 * MAX_NAME_LENGTH)].slice(0, MAX_NAME_LENGTH).join(""), user, peer };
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

function hostOf(peer: string): string {
  return peer.replace(/:\d+$/, "");
}
