// Splits a history at its storage fault. Messages published before the fault may be missing or come again afterwards.
// Every law holds for the time before it, and for the messages published after it.
import type { History, Operation, Ownership, StorageFailure } from "./history.ts";

/** No queue was drained by then, so no message counts as missing. */
export function beforeFailure(history: History, { from }: StorageFailure): History {
  const { leftovers: _leftovers, reading: _reading, ...rest } = history;
  return {
    ...rest,
    publishes: history.publishes.filter(({ sent }) => sent < from),
    deliveries: history.deliveries.filter(({ at }) => at < from),
    operations: history.operations
      .filter(({ sent }) => sent < from)
      .map((each) => ((each.answered ?? from) < from ? each : uncertain(each, from))),
    complaints: [],
    drained: new Map(),
  };
}

export function afterFailure(history: History, { from, until, mayLoseTopology }: StorageFailure): History {
  const earlier = new Set(history.publishes.filter(({ sent }) => sent < from).map(({ id }) => id));
  const isLater = ({ id }: { readonly id: string }): boolean => !earlier.has(id);
  const later: History = {
    ...history,
    publishes: history.publishes.filter(isLater),
    deliveries: history.deliveries.filter(isLater),
    transactions: history.transactions
      .filter(({ published }) => published.every(isLater))
      .map((each) => ({ ...each, taken: each.taken.filter(isLater) })),
  };
  if (!mayLoseTopology) return later;
  return {
    ...later,
    operations: history.operations.map((each) => (each.sent < until ? uncertain(each, until) : each)),
    ownerships: history.ownerships.map((each) => (each.sent < until ? revived(each, from, until) : each)),
  };
}

/** The operation may or may not be in effect at that time. */
function uncertain({ code: _code, messages: _messages, ...operation }: Operation, at: number): Operation {
  const { answered } = operation;
  return { ...operation, outcome: "unknown", ...(answered === undefined ? {} : { answered: Math.max(answered, at) }) };
}

/** An older bucket may lack an exclusive queue, or bring back one that was deleted. */
function revived({ gone: _gone, ...ownership }: Ownership, from: number, until: number): Ownership {
  const ended = Math.max(ownership.ended ?? Number.POSITIVE_INFINITY, until);
  return { ...ownership, until: Math.min(ownership.until ?? from, from), ended };
}
