/** Counts the messages that a change of the policies pushes out of their queues by a lower length limit. */

import type { JsonObject, Management } from "@amqp/protocols";
import { toName } from "@amqp/translator";
import { isUsed } from "../shovels/unroutable.ts";

/** The messages that one queue has lost. They are counted just before the change. */
export interface Overflow {
  readonly queue: string;
  readonly messages: number;
  readonly isDeadLettered: boolean;
}

type QueueReport = Awaited<ReturnType<Management["queues"]>>["items"][number];

const LIMIT_KEYS = ["max-length", "max-length-bytes", "overflow"];

/**
 * Call this before the change, and the function that it returns afterwards. `added` has the definitions of the new
 * policies.
 */
export async function watchOverflow(
  management: Management,
  added: readonly JsonObject[],
): Promise<() => Promise<readonly Overflow[]>> {
  const { policies = [], operatorPolicies = [] } = management.settings ?? {};
  // The removal of a policy can let another one apply.
  const definitions = [...added, ...[...policies, ...operatorPolicies].map(({ definition }) => definition)];
  if (!definitions.some((definition) => LIMIT_KEYS.some((key) => key in definition))) return async () => [];
  const { items } = await management.queues({ allowUncounted: true, isFresh: true });
  const filled = new Map(items.filter(({ ready }) => ready > 0).map((queue) => [queue.name, queue]));
  return async () => {
    if (filled.size === 0) return [];
    await management.sync();
    const overflows: Overflow[] = [];
    for (const queue of (await management.queues({ allowUncounted: true })).items) {
      const before = filled.get(queue.name);
      const messages = before === undefined ? 0 : await countOverflow(management, before, queue);
      if (messages > 0)
        overflows.push({ queue: queue.name, messages, isDeadLettered: keepsDeadLetters(management, queue) });
    }
    return overflows;
  };
}

export function describeOverflow({ queue, messages, isDeadLettered }: Overflow): string {
  const counted = messages === 1 ? "1 message" : `${messages} messages`;
  return `the queue ${queue} ${isDeadLettered ? "dead-lettered" : "dropped"} ${counted} above its new length limit`;
}

/** Dead letters are lost unless their exchange leads somewhere. The keys of single messages are not examined. */
function keepsDeadLetters(management: Management, { name, policy }: QueueReport): boolean {
  if (policy?.deadLetter === undefined) return false;
  const { exchange: word, key = name } = policy.deadLetter;
  if (word === "") return key !== name && management.inspector.idOf("queue", key) !== undefined;
  return isUsed(management, toName(word));
}

async function countOverflow(management: Management, before: QueueReport, after: QueueReport): Promise<number> {
  const [former, limit] = [limitOf(before), limitOf(after)];
  if (limit.bytes >= former.bytes) return limit.messages < former.messages ? before.ready - limit.messages : 0;
  // Only the queue knows the sizes of its messages. It applies its limit before it is read.
  await management.peek(after.name, 0);
  return before.ready - ((await management.queue(after.name))?.ready ?? before.ready);
}

/** The size above which the queue drops its oldest messages. */
function limitOf({ type, policy }: QueueReport): { readonly messages: number; readonly bytes: number } {
  const { maxLength, maxBytes } =
    type !== "stream" && (policy?.overflow ?? "drop-head") === "drop-head" ? (policy ?? {}) : {};
  return { messages: maxLength ?? Number.POSITIVE_INFINITY, bytes: maxBytes ?? Number.POSITIVE_INFINITY };
}
