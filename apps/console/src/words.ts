/** Numbers and times as people read them. */

const NUMBER = new Intl.NumberFormat("en");

export function count(value: number | null): string {
  return value === null ? "unknown" : NUMBER.format(value);
}

/** Formats a rate, with a decimal only below 10. */
export function rate(value: number): string {
  return NUMBER.format(value >= 10 ? Math.round(value) : Math.round(value * 10) / 10);
}

/** How long ago, or how long: `3 min`. */
export function duration(milliseconds: number): string {
  const seconds = Math.max(0, Math.round(milliseconds / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86_400)} days`;
}

export function octets(value: number): string {
  if (value < 1024) return `${value} B`;
  if (value < 1024 ** 2) return `${(value / 1024).toFixed(1)} KiB`;
  if (value < 1024 ** 3) return `${Math.round(value / 1024 ** 2)} MiB`;
  return `${(value / 1024 ** 3).toFixed(1)} GiB`;
}

const CLOCK = new Intl.DateTimeFormat("en", { timeStyle: "medium", hourCycle: "h23" });

/** The time of day, of seconds since the epoch: `14:31:05`. */
export function clock(seconds: number): string {
  return CLOCK.format(1000 * seconds);
}

/** Formats the values like `x-message-ttl=60000 x-queue-type=quorum`. */
export function named(values: Readonly<Record<string, unknown>>): string {
  return Object.entries(values)
    .map(([name, value]) => `${name}=${typeof value === "string" ? value : JSON.stringify(value)}`)
    .join(" ");
}

/** The object as JSON, or an empty string if it has no keys. */
export function json(value: object): string {
  return Object.keys(value).length === 0 ? "" : JSON.stringify(value);
}

/** `3 queues`, for a noun with a regular plural. */
export function plural(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
}

export const messages = (value: number): string => plural(value, "message");

const MAX_LISTED_NAMES = 5;

/** `a, b, c, d, e and 7 more`. */
export function listOf(names: readonly string[]): string {
  const others = names.length - MAX_LISTED_NAMES;
  return names.slice(0, MAX_LISTED_NAMES).join(", ") + (others > 0 ? ` and ${count(others)} more` : "");
}

const DATE_TIME = new Intl.DateTimeFormat("en", { dateStyle: "medium", timeStyle: "medium", hourCycle: "h23" });

/** Local time, of milliseconds since the epoch. A publisher's timestamp may be outside the range of dates. */
export function dateTime(milliseconds: number): string {
  return Number.isNaN(new Date(milliseconds).getTime()) ? `${milliseconds}` : DATE_TIME.format(milliseconds);
}

/** A string as it is, and any other value as JSON. */
export function plain(value: unknown): string {
  return typeof value === "string" ? value : (JSON.stringify(value) ?? "");
}

export const yesOrNo = (value: boolean): string => (value ? "yes" : "no");

/** Adds a full stop, and capitalizes a first word that is plain English, but not one such as `cert.pem`. */
export function sentence(text: string): string {
  return text.replace(/^[a-z](?=[a-z]*[ ,])/, (letter) => letter.toUpperCase()) + (/[.?!]$/.test(text) ? "" : ".");
}

/** An ISO 8601 duration in words: `PT1M30S` is `1 minute 30 seconds`. Other text stays as it is. */
export function isoDuration(text: string): string {
  const [, ...values] = /^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:([\d.]+)S)?)?$/.exec(text) ?? [];
  const parts = ["day", "hour", "minute", "second"].flatMap((unit, at) =>
    values[at] === undefined ? [] : `${values[at]} ${unit}${values[at] === "1" ? "" : "s"}`,
  );
  return parts.join(" ") || text;
}
