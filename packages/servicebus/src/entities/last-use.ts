// Stores when entities with AutoDeleteOnIdle were last used, so that the time outlives the gateway that served them.
// Each entity has one message with the time of its write. That is never before the use, so gateways can overwrite each
// other's without reading them.
import { tokenOf } from "../descriptions/addresses.ts";
import { toLatest } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";

/** The last token of the subject. */
export const USED = "used";
/** A century. NATS cannot parse a duration of three. */
const MAX_TTL_MS: number = 100 * 365 * 86_400_000;

/** @param limits the idle limit of each path in milliseconds, after which its message expires */
export async function storeUse(
  store: Store,
  limits: readonly (readonly [string, number])[],
  time: number,
): Promise<void> {
  const messages = limits.map(([path, limitMs]) =>
    toLatest(`${store.root}.${tokenOf(path)}.${USED}`, Buffer.from(`${time}`), Math.min(limitMs, MAX_TTL_MS)),
  );
  while (messages.length > 0) await store.append(messages.splice(0, store.maxBatchMessages), { kind: "record" });
}

/** Returns the entity's last use in milliseconds since the epoch; 0 if no use is stored. */
export async function readUse(store: Store, path: string): Promise<number> {
  const stored = await store.get({ last_by_subj: `${store.root}.${tokenOf(path)}.${USED}` });
  // A write that arrived late may have replaced a newer one.
  return stored === undefined ? 0 : Math.max(stored.time, Number(stored.payload.toString()) || 0);
}
