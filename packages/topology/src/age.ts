/** RabbitMQ's notation for an age: a positive integer and a unit, as in `7D`. */
const UNITS_MS: Readonly<Record<string, number>> = {
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  D: 86_400_000,
  M: 30 * 86_400_000,
  Y: 365 * 86_400_000,
};
/** NATS counts nanoseconds in 64 bits. */
const MAX_AGE_MS: number = 200 * 365 * 86_400_000;

/** Reads an age such as `7D` as milliseconds; undefined for any other value. */
export function parseAge(value: unknown): number | undefined {
  const [, count, unit = ""] = (typeof value === "string" ? /^(\d+)([smhDMY])$/.exec(value) : null) ?? [];
  const age = Number(count) * (UNITS_MS[unit] ?? 0);
  return age > 0 ? Math.min(age, MAX_AGE_MS) : undefined;
}
