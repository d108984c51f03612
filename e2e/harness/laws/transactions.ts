// The law of transactions, all or nothing: either every message that one published is delivered and what it
// acknowledged never comes again, or none is and all of that does. Where the client never learnt the outcome, one
// message that came tells it.
import type { Delivery, History, Transaction } from "./history.ts";
import { forgottenUntil, isDisturbed } from "./lives.ts";
import { grouped } from "./settlement.ts";
import { LATE } from "./spans.ts";
import type { Violation } from "./violation.ts";

/** A delivery may be on its way while another client's transaction acknowledges the message. */
const UNDER_WAY = 1_000;

/**
 * Judged where all its queues were drained: what is to come has come then. A NATS server that is killed around the
 * commit, and the gateway with it, may forget that it has delivered what was acknowledged, and deliver it again; but no
 * other transaction can acknowledge it.
 */
export function allOrNothing(history: History): Violation[] {
  const { transactions, drained, deleted = new Set() } = history;
  const deliveries = grouped(history);
  const all = transactions
    .filter(({ taken, published }) =>
      [...taken.map(({ queue }) => queue), ...published.map(({ routingKey }) => routingKey)].every((queue) =>
        drained.has(queue),
      ),
    )
    .map((transaction) => {
      const firsts = transaction.published.map(({ id, routingKey }) => deliveries.get(`${routingKey} ${id}`)?.[0]?.at);
      const came = firsts.filter((at) => at !== undefined);
      const wasInStream = came.length > 0 || transaction.published.some(({ id }) => deleted.has(id));
      return { transaction, came, isStored: transaction.outcome === "committed" || wasInStream };
    });
  const takers = new Map<string, Transaction[]>();
  for (const { transaction, isStored } of all) {
    if (!isStored) continue;
    for (const each of transaction.taken) takers.set(nameOf(each), [...(takers.get(nameOf(each)) ?? []), transaction]);
  }

  const violations: Violation[] = [];
  for (const { transaction, came, isStored } of all) {
    const { taken, published, outcome, answered, gateway } = transaction;
    const report = (text: string, message: string | undefined, queue: string | undefined): void => {
      violations.push({
        law: "all or nothing",
        text: `a transaction at gateway ${gateway} (${outcome}): ${text}`,
        ...(message === undefined ? {} : { message }),
        ...(queue === undefined ? {} : { queue }),
      });
    };
    const missing = published.find(({ id, routingKey }) => !deliveries.has(`${routingKey} ${id}`) && !deleted.has(id));
    if (isStored && (missing !== undefined || outcome === "rolled back")) {
      const example = missing ?? published[0];
      report(`${came.length} of its ${published.length} messages came`, example?.id, example?.routingKey);
    }
    const storedBy = Math.min(answered ?? (taken[0]?.settledAt ?? 0) + LATE, ...came);
    for (const each of taken) {
      const others = (deliveries.get(nameOf(each)) ?? []).filter(({ at }) => at > each.at);
      const by = takers.get(nameOf(each)) ?? [];
      if (!isStored) {
        if (others.length === 0 && by.length === 0 && !deleted.has(each.id))
          report(`${each.id} never came again`, each.id, each.queue);
      } else if (by.length > 1) {
        report(`${each.id} was acknowledged by ${by.length} transactions`, each.id, each.queue);
      } else if (!isForgotten(each, storedBy, history)) {
        const again = others.find(({ at }) => at > storedBy + UNDER_WAY);
        if (again === undefined) continue;
        const late = Math.round(again.at - storedBy);
        report(`${each.id}, which it acknowledged, came again ${late} ms after it was stored`, each.id, each.queue);
      }
    }
  }
  return violations;
}

/** NATS may have forgotten that it delivered this one, and nobody could tell it. */
function isForgotten({ at, settledAt = 0, gateway }: Delivery, storedBy: number, { faults }: History): boolean {
  const repeatedBy = forgottenUntil(settledAt, storedBy, faults);
  return repeatedBy !== undefined && isDisturbed(gateway, at, repeatedBy, faults, true);
}

function nameOf({ queue, id }: Delivery): string {
  return `${queue} ${id}`;
}
