// Parses Service Bus durations: ISO 8601, such as PT1M or P14D. Years and months have no fixed length and are refused.

const DURATION = /^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/;

/** .NET's longest time span, which stands for "never", in milliseconds. Some clients round it. */
export const MAX_TIME_SPAN_MS = 922_337_203_685_477;

/** Milliseconds; infinite for "never", undefined where the text is no duration. */
export function parseDuration(text: string): number | undefined {
  const match = DURATION.exec(text);
  if (match === null || text === "P" || text.endsWith("T")) return undefined;
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = match.slice(1).map((part) => Number(part ?? 0));
  const milliseconds = Math.round((((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1_000);
  return milliseconds >= MAX_TIME_SPAN_MS - 1_000 ? Number.POSITIVE_INFINITY : milliseconds;
}
