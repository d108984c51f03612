/** Cuts a listing into the pages in which a gateway answers another one. */

import type { Page, Place } from "../gateways/questions.ts";

/** Well below the default NATS payload limit of 1 MiB, since a page's last item may be large. */
const PAGE_BYTES = 256 * 1024;

export type Placed<Item> = Iterable<readonly [Place, Item]>;

export function inOrder<Item>(items: readonly Item[]): Placed<Item> {
  return items.map((item, index) => [[0, index + 1], item]);
}

export function toPage(entries: Iterable<readonly [Place, unknown]>, after: Place | undefined): Page {
  const items: unknown[] = [];
  let octets = 0;
  let last: Place = [0, 0];
  for (const [place, item] of entries) {
    if (after !== undefined && !isAfter(place, after)) continue;
    if (octets > PAGE_BYTES) return { items, next: last };
    octets += JSON.stringify(item).length;
    items.push(item);
    last = place;
  }
  return { items };
}

function isAfter([one, within]: Place, [other, withinOther]: Place): boolean {
  return one === other ? within > withinOther : one > other;
}
