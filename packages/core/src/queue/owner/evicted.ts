/** Reads the first ready messages of a level again, if the memory budget did not keep their bodies. */
import { pause } from "../clock.ts";
import type { Entry } from "../state/view.ts";
import type { OwnerParts } from "./parts.ts";
import type { LevelStorage } from "./storage.ts";

const BATCH_MESSAGES = 32;
const RETRY_DELAY_MS = 250;

const loading: WeakSet<LevelStorage> = new WeakSet();

export function loadEvicted(parts: OwnerParts, storage: LevelStorage): void {
  const { state, jetstream, clock } = parts;
  if (!state.ledger.hasEvicted || loading.has(storage)) return;
  const entries = state.unloaded(storage.level, BATCH_MESSAGES);
  if (entries.length === 0) return;
  loading.add(storage);
  const load = async (entry: Entry): Promise<void> => {
    const message = await jetstream.readMessage(entry.sequence);
    if (!state.ledger.has(entry) || !entry.isReady) return;
    if (message === undefined) storage.unreadable(entry);
    else state.loaded(entry, message);
  };
  void Promise.all(entries.map(load))
    .catch(() => pause(clock, RETRY_DELAY_MS))
    .then(() => {
      loading.delete(storage);
      parts.changed();
    });
}
