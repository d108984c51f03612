/** Gives a client a name that stays the same after a reconnect. */
import type { DiscardPublisher } from "./discards.ts";

const MAX_NAME_LENGTH = 80;
/** AMQP 1.0 libraries name a container at random unless they are given a name. */
const UUID = /[\da-f]{8}(-?[\da-f]{4}){3}-?[\da-f]{12}/i;
/** Spring numbers its connections: `rabbitConnectionFactory#5f2b1a:17`. */
const SERIAL = /(?<=#[\da-f]{1,8}):\d+/;

/** The name that the client gave its connection, or else its user or library, and its host. */
export function clientNameOf({ user, peer, clientProperties }: DiscardPublisher): string {
  const { connection_name: given, product } = clientProperties;
  const isNamed = typeof given === "string" && given !== "" && !UUID.test(given);
  const name = isNamed ? given : `${user || (typeof product === "string" ? product : "anonymous")}@${hostOf(peer)}`;
  return [...name.slice(0, 2 * MAX_NAME_LENGTH).replace(SERIAL, "")].slice(0, MAX_NAME_LENGTH).join("");
}

/** Removes the port from an address. */
export function hostOf(peer: string): string {
  return peer.replace(/:\d+$/, "");
}
