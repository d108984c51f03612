/** Opens the virtual hosts and Service Bus namespaces that stay open without clients. */

import { untilDone } from "@amqp/jetstream/util";
import type { Log } from "../logger.ts";

/** How long a tenant may delay the start. After that, its stream affects only its own clients. */
export const BOOT_WAIT_MS = 5_000;
const REOPEN_DELAY_MS = 1_000;

const TASKS = {
  vhost: { name: "vhost-open", failure: "a virtual host could not be opened" },
  namespace: { name: "servicebus-namespace", failure: "a namespace could not be opened" },
} as const;

/** Repeats `open` until it succeeds. Resolves to undefined if `signal` ends the attempts. Never rejects. */
export function openEventually<T>(
  kind: keyof typeof TASKS,
  name: string,
  { log, signal }: { readonly log: Log; readonly signal: AbortSignal },
  open: (name: string) => Promise<T>,
): Promise<T | undefined> {
  return untilDone({ ...TASKS[kind], fields: { [kind]: name }, delayMs: REOPEN_DELAY_MS, log, signal }, () =>
    open(name),
  );
}
