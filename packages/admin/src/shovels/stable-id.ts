/** The id that a shovel gives a stored message that has none. */
import { hash } from "node:crypto";

/**
 * Returns a UUID of version 8 that stays the same when the message is repeated. The last two parts are the message's
 * sequence number and time. The time tells the messages of a restored or recreated stream apart.
 */
export function stableId(...parts: readonly (string | number | undefined)[]): string {
  return hash("sha256", JSON.stringify(parts)).replace(/^(.{8})(.{4})(.{3})(.{3})(.{12}).*/, "$1-$2-8$3-8$4-$5");
}
