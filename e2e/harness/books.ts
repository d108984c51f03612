// Checks the broker's books (packages/util/src/books.ts): no assertion has failed, and a stopped gateway has returned
// every count.
import { ASSERTION_FAILED, CLIENT_COUNTS, openCounts, resetCounts, takeFailedAssertions } from "@amqp/util";
import { until } from "./patience.ts";

/** Longer than the timeout of a request to NATS, which may outlast the stop. */
const BALANCE_TIMEOUT_MS = 45_000;

let hasBooted = false;
const loggedFailures: string[] = [];

/** A gateway is about to boot in this process. The first one of a test file starts new totals. */
export function openBooks(): void {
  if (!hasBooted) resetCounts();
  hasBooted = true;
}

/** Takes a log line of a gateway in another process. */
export function watchLogLine(text: string): void {
  if (text.includes(`${ASSERTION_FAILED}: `)) loggedFailures.push(text);
}

export function checkAssertions(): void {
  const failures = [...takeFailedAssertions().map(({ stack }) => stack), ...loggedFailures.splice(0)];
  if (failures.length > 0) throw new Error(failures.join("\n"));
}

/**
 * Resolves to the counts that departed clients have left in the running gateways of this process. A stop could hide
 * these.
 */
export async function leftByClients(timeoutMs: number = BALANCE_TIMEOUT_MS): Promise<string | undefined> {
  if (!hasBooted) return undefined;
  // The totals do not say which client holds a count, so nothing is known while one is connected or a shovel runs.
  const isBalanced = (counts = openCounts()): boolean =>
    (counts.connections ?? counts["internal consumers"]) !== undefined ||
    CLIENT_COUNTS.every((name) => counts[name] === undefined);
  return await until(() => isBalanced(), timeoutMs).then(
    () => undefined,
    () => `counts are not zero after all clients have left: ${JSON.stringify(openCounts())}`,
  );
}

/** Resolves to the counts that the stopped gateways of this process have not returned, if there are any. */
export async function closeBooks(timeoutMs: number = BALANCE_TIMEOUT_MS): Promise<string | undefined> {
  if (!hasBooted) return undefined;
  hasBooted = false;
  return await until(() => Object.keys(openCounts()).length === 0, timeoutMs).then(
    () => undefined,
    () => `counts are not zero after the gateway has stopped: ${JSON.stringify(openCounts())}`,
  );
}
