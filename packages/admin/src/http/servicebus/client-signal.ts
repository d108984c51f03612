/**
 * Tells a request that its client has gone. A stop of the gateway does not count, because running requests are finished
 * first.
 */
import type { ServerResponse } from "node:http";

export function clientSignal(response: ServerResponse): AbortSignal {
  const left = new AbortController();
  if (response.destroyed) left.abort();
  else response.once("close", () => response.writableEnded || left.abort());
  return left.signal;
}
