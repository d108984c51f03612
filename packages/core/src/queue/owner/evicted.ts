/** Reads the messages of entries again, if their bodies were not kept in memory. */
import { Fetch, type PulledMessage } from "../../ports/jetstream.ts";
import { pause } from "../clock.ts";
import { LOOK_AHEAD } from "../state/pull-policy.ts";
import type { Entry } from "../state/view.ts";
import type { OwnerParts } from "./parts.ts";
import type { LevelStorage } from "./storage.ts";

/** The messages that are read by sequence at once. More are worth a cursor. */
const BATCH_MESSAGES = 32;
/** If the entries lie further apart in the stream than this, a cursor would pass or bring too many other messages. */
const MAX_CURSOR_SPACING = 16;
const RETRY_DELAY_MS = 250;

const loading: WeakSet<LevelStorage> = new WeakSet();

/** Starts to read the level's first ready messages, if some are not in memory. */
export function loadEvicted(parts: OwnerParts, storage: LevelStorage): void {
  const { state, clock } = parts;
  if (!state.unsettled.hasEvicted || loading.has(storage)) return;
  const first = state.unloaded(storage.level, BATCH_MESSAGES);
  if (first.length === 0) return;
  loading.add(storage);
  const entries = state.consumers.size > 0 ? state.unloaded(storage.level, LOOK_AHEAD.messages) : first;
  void loadSome(parts, storage, entries, ({ isReady }) => isReady)
    .catch(() => pause(clock, RETRY_DELAY_MS))
    .then(() => {
      loading.delete(storage);
      parts.changed();
    });
}

/** Loads at least the first of a level's entries, or reports it as unreadable. */
export async function loadSome(
  parts: OwnerParts,
  storage: LevelStorage,
  entries: readonly Entry[],
  isWanted: (entry: Entry) => boolean,
): Promise<void> {
  const { state, jetstream } = parts;
  const isMissing = (entry: Entry): boolean =>
    entry.message === undefined && state.unsettled.has(entry) && isWanted(entry) && !parts.hasEnded();
  if (isWorthCursor(entries)) {
    // NATS may have no spare consumer, and a cursor's server may lag.
    const found = await readByCursor(parts, entries).catch(() => undefined);
    for (const entry of entries) {
      const message = found?.get(entry.sequence);
      if (message !== undefined && isMissing(entry)) state.loaded(entry, message);
    }
  }
  const load = async (entry: Entry): Promise<void> => {
    const message = await jetstream.readMessage(entry.sequence);
    if (!isMissing(entry)) return;
    if (message === undefined) storage.unreadable(entry);
    else state.loaded(entry, message);
  };
  await Promise.all(entries.slice(0, BATCH_MESSAGES).filter(isMissing).map(load));
}

function isWorthCursor(entries: readonly Entry[]): boolean {
  const span = (entries.at(-1)?.sequence ?? 0) - (entries[0]?.sequence ?? 0);
  return entries.length > BATCH_MESSAGES && span > 0 && span < entries.length * MAX_CURSOR_SPACING;
}

async function readByCursor(
  { jetstream, topology }: OwnerParts,
  entries: readonly Entry[],
): Promise<ReadonlyMap<number, PulledMessage>> {
  const { level, sequence } = entries[0] as Entry;
  const cursor = await jetstream.openCursor(topology.filters(level.name), sequence - 1);
  const fetch = new Fetch<PulledMessage>(
    (sink) => cursor.openPull(sink),
    () => undefined,
  );
  try {
    const { messages } = await fetch.request(entries.length);
    return new Map(messages.map((message) => [message.sequence, message]));
  } finally {
    await fetch.close().finally(() => cursor.close());
  }
}
