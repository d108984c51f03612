/** The `expiration` property of AMQP 0-9-1. */
import { peekProperty } from "@amqp/codec";
import { type Refusal, refuse } from "@amqp/core/ports";

const MAX_EXPIRATION_MS = 315_360_000_000;
const INTEGER = /^([+-]?\d+)(.*)$/su;

/**
 * The refusal of an `expiration` that is not a number of milliseconds from 0 to ten years, in RabbitMQ's reading of it:
 * a leading `+` and leading zeros are accepted.
 */
export function checkExpiration(wanted: string): Refusal | undefined {
  const parts = INTEGER.exec(wanted);
  if (parts === null) return refuse("invalid-expiration", { wanted, text: "no_integer" });
  const [, digits = "", rest = ""] = parts;
  if (rest !== "") return refuse("invalid-expiration", { wanted, text: `{leftover_string,"${rest}"}` });
  const value = Number(digits);
  if (value < 0) return refuse("invalid-expiration", { wanted, text: `{value_negative,${value}}` });
  if (value > MAX_EXPIRATION_MS) return refuse("invalid-expiration", { wanted, text: `{value_too_large,${digits}}` });
  return undefined;
}

/**
 * The `expiration` in milliseconds; undefined if it is missing, or invalid (which only a native NATS publisher can
 * write).
 */
export function expirationOf(properties: Uint8Array): number | undefined {
  let wanted: string | undefined;
  try {
    wanted = peekProperty(properties, "expiration");
  } catch {
    return undefined; // no properties at all
  }
  return wanted === undefined || checkExpiration(wanted) !== undefined ? undefined : Number(wanted);
}
