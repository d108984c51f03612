/** Groups repeated errors and discards by the client's name, the object and the reason. */
import { type RefusalReport, textIn } from "@amqp/core/ports";
import { refusalRemedy } from "../../../health/refusal-remedies.ts";
import type * as shown from "../responses.ts";

const MAX_KEYS = 10;

/** Returns the groups of the newest first. */
function groupsOf<T extends { readonly time: number }>(
  items: readonly T[],
  identify: (item: T) => readonly unknown[],
): readonly (readonly [latest: T, all: readonly T[]])[] {
  const groups = Map.groupBy(
    items.toSorted((a, b) => b.time - a.time),
    (item) => JSON.stringify(identify(item)),
  );
  return [...groups.values()].map((all) => [all[0] as T, all]);
}

/** Merges the errors of a virtual host's gateways. */
export function groupRefusals(refusals: readonly RefusalReport[], vhost: string): readonly shown.Refusal[] {
  return groupsOf(refusals, ({ user, client, name, object, text }) => [user, client ?? text, name, object]).map(
    ([latest, all]) => {
      const { time, name, code, user, peer, client = user, object } = latest;
      return {
        ...{ time, name, code, text: textIn(latest, vhost), user, peer, vhost, client, object },
        count: all.reduce((sum, { count = 1 }) => sum + count, 0),
        first_time: Math.min(...all.map((each) => each.firstTime)),
        remedy: refusalRemedy(latest),
      };
    },
  );
}

export function groupDiscards(discards: readonly shown.Discard[]): readonly shown.DiscardGroup[] {
  return groupsOf(discards, ({ vhost, kind, name, reason, outcome, publisher }) => [
    vhost,
    kind,
    name,
    reason,
    outcome,
    publisher?.client,
  ]).map(([latest, all]) => {
    const keys = [...Map.groupBy(all, ({ routing_key: key }) => key)]
      .flatMap(([key, { length }]) => (key ? { key, messages: length } : []))
      .sort((a, b) => b.messages - a.messages);
    return {
      ...latest,
      messages: all.reduce((sum, { messages }) => sum + (messages ?? 0), 0) || null,
      first_time: all.at(-1)?.time ?? latest.time,
      routing_keys: keys.slice(0, MAX_KEYS),
      other_keys: Math.max(0, keys.length - MAX_KEYS),
    };
  });
}
