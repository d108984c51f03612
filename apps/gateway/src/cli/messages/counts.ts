/** Numbers of messages in the reports of commands. */

import type { DeletedMessages } from "@amqp/admin/commands";

export function formatCount(messages: number): string {
  return messages === 1 ? "1 message" : `${messages} messages`;
}

export function formatDeleted({ total, unacked, delayed, isComplete }: DeletedMessages): string {
  const parts = [...(unacked > 0 ? [`${unacked} unacknowledged`] : []), ...(delayed > 0 ? [`${delayed} delayed`] : [])];
  return `${isComplete ? "" : "at least "}${formatCount(total)}${parts.length > 0 ? ` (${parts.join(", ")})` : ""}`;
}
