// Changes the source as it is loaded: its limits become variables, and a fault may be planted. A text that is not found
// is an error.
import { registerHooks } from "node:module";
import { random } from "./time.ts";

export type Patch = readonly [file: string, text: string, replacement: string];

/** The values that a seed may draw instead of the real one. A variable without any is only reset between runs. */
const LIMITS: Record<string, Record<string, readonly number[]>> = {
  "consumer/takeover.ts": { FETCH_MESSAGES: [1, 3], BATCH_SETTLEMENTS: [2], MAX_FORGOTTEN_ENTRIES: [1, 2] },
  "owner/backlog-reader.ts": { BATCH_MESSAGES: [1, 3] },
  "consumer/consumer-storage.ts": { SKIP_MIN_MESSAGES: [3] },
  "consumer/pending-count.ts": { SEARCH_MAX_MESSAGES: [1], SEARCH_MAX_SEQUENCES: [5] },
  "reader/stream-reader.ts": {
    MAX_LANES: [2],
    MAX_LANE_FILTERS: [2, 4],
    NEAR_SEQUENCES: [0, 3],
    SEEK_COST_MESSAGES: [0],
    REPORT_COST_MESSAGES: [0],
    STANDBY_COST_MESSAGES: [0],
    JOINABLE_SEQUENCES: [0],
    MAX_IDLE_TICKS: [0, 2],
    MAX_RUNS: [1],
    MIN_RUNS: [2],
  },
  "reader/seek.ts": { LIST_MESSAGES: [1, 2], FEW_SUBJECTS: [0] },
  "reader/lane.ts": { WINDOW_BYTES: [1, 800], FILTER_COST_MESSAGES: [2, 8], FILTER_PAUSE_TICKS: [0] },
  "reader/recent.ts": { MAX_MESSAGES: [1, 6], sharedBytes: [], sharers: [] },
  "reader/bodies.ts": { BATCH_MESSAGES: [1, 2], DENSE_SPACING: [0] },
  "reader/backlog-cursors.ts": { MAX_CURSORS: [1], MAX_BYTES: [1_500], NEAR_TRANSFERS: [3], MAX_WASTE: [4] },
  "reader/allowance.ts": { MIN_AHEAD: [1, 3], MAX_AHEAD: [3] },
  "reader/feed-count.ts": { COUNT_COST_MESSAGES: [3], MIN_LISTED_MESSAGES: [0] },
  "reader/reader-storage.ts": { SKIP_MIN_MESSAGES: [3], IDLE_MIN_SEQUENCES: [10], IDLE_SEQUENCES_PER_FEED: [1] },
  "owner/gateways.ts": { WINDOW_BYTES: [40] },
  "state/unsettled-map.ts": { MAX_CACHED_BYTES: [1, 2_000] },
  "state/pull-policy.ts": { MAX_CREDIT: [2, 5], REMOVAL_BATCH: [1, 3] },
  "state/queue-state.ts": { MAX_SMALL_QUEUE_MESSAGES: [1, 2], MAX_DYING: [1, 3] },
  "state/takeover-steps.ts": { DENSE_SPAN: [0] },
  "queue/checkpoint-pace.ts": { CHECKPOINTS_PER_ROUND: [1] },
  "queue/recovery-budget.ts": { MAX_TAKEOVERS: [2], MAX_CLAIMS: [1] },
  "queue/step-pace.ts": { STEPS_PER_TURN: [1, 3] },
  "src/slices.ts": { SLICE_ITEMS: [1, 2, 3] },
  "owner/dying-entries.ts": { MAX_ATTEMPTS: [1, 3] },
  "consumer/nak-window.ts": { MAX_LISTED: [1, 3] },
  "owner/evicted.ts": { BATCH_MESSAGES: [1, 2] },
  "state/idle-bodies.ts": { MAX_KEPT_BODY_BYTES: [0], IDLE_MS: [1] },
  "state/recent-acks.ts": { MIN_REMEMBERED: [] },
  "client/unacked.ts": { MAX_REMEMBERED_SETTLEMENTS: [] },
  "client/unstored.ts": { STORE_AFTER_SETTLEMENTS: [1, 5], MAX_SETTLEMENTS: [] },
  "client/memory-budget.ts": { freeBytes: [] },
  "bindings/rebinds.ts": { ROUNDS_PER_EXAMINATION: [1, 2] },
  "reader/body-balance.ts": { CHANGE_COST_BYTES: [1, 50_000], SECOND_READ_BYTES: [1] },
  "util/nats-time.ts": { slowestOffsetMs: [], servers: [] },
  "util/alarms.ts": { watches: [] },
  "stream/space.ts": { refusing: [] },
  "connection/peers.ts": { watches: [] },
  "gateways/serving-time.ts": { MAX_SPANS: [2] },
  "leader/exclusion.ts": { MAX_GAPS: [1] },
  "leader/queue-lifecycle.ts": { latestId: [] },
  "storage/checkpoints.ts": { MAX_BYTES: [] },
  "storage/stream-search.ts": { SCAN_BATCH_MESSAGES: [3], SCAN_MIN_BATCH_MESSAGES: [1], DENSE_SPACING: [1] },
  "storage/header-scan.ts": { MAX_SEARCHED_SUBJECTS: [0], BATCH_MESSAGES: [5, 20], MAX_MATCHES: [1, 3] },
  "retention/trim.ts": { FILTERED_PURGE_MIN_CONSUMERS: [1], REMOVAL_BATCH_MESSAGES: [2] },
  "retention/removable.ts": { MIN_STEP_MESSAGES: [0] },
  "retention/purges.ts": { MIN_STALLING_VISITS: [1] },
  "retention/trim-pace.ts": { MIN_GROWTH_MESSAGES: [1], MIN_TRIM_PAUSE_MS: [100] },
  "retention/crowding.ts": { MIN_CROWDED_SUBJECTS: [2], CROWDED_SUBJECTS_PER_CONSUMER: [0] },
  "retention/compaction.ts": { MIN_GROWTH_MESSAGES: [5], MAX_EXAMINED_SUBJECTS: [3], MAX_PURGES: [1] },
  "retention/consumer-states.ts": { SELECTIVE_READ_MIN_CONSUMERS: [1] },
  "retention/settled.ts": { MIN_SETTLED_MESSAGES: [2], BATCH_MESSAGES: [3] },
  "retention/superseded.ts": { BATCH_MESSAGES: [7] },
};

const WINDOW = "reader/lane.ts WINDOW_BYTES";
const CHANGE_COST = "reader/body-balance.ts CHANGE_COST_BYTES";

const variables = new Map<string, { readonly real: number; set(value: number): void }>();
const applied = new Set<Patch>();

/** To be called before the source is imported. Returns a function that checks the patches afterwards. */
export function prepareSource(patches: readonly Patch[]): () => void {
  Object.assign(globalThis, { simulatedVariables: variables });
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      if (!url.includes("/src/") || url.includes("node_modules")) return loaded;
      let source = `${loaded.source}`;
      for (const patch of patches.filter(([file, text]) => url.endsWith(file) && source.includes(text))) {
        source = source.replace(patch[1], () => patch[2]);
        applied.add(patch);
      }
      const file = url.split("/").slice(-2).join("/");
      for (const name of Object.keys(LIMITS[file] ?? {})) {
        const declaration = new RegExp(`(const|let) ${name}\\b`);
        if (!declaration.test(source)) throw new Error(`${file} does not declare ${name}`);
        source = source.replace(declaration, `let ${name}`);
        source += `simulatedVariables.set("${file} ${name}", { real: ${name}, set(value) { ${name} = value; } });`;
      }
      return { ...loaded, source };
    },
  });
  return () => {
    for (const patch of patches) if (!applied.has(patch)) throw new Error(`${patch[0]} lacks ${patch[1]}`);
  };
}

/** Gives each limit a tiny value with that probability, and returns those. */
export function drawLimits(probability: number): string[] {
  const drawn = new Map<string, number>();
  for (const [file, limits] of Object.entries(LIMITS))
    for (const [name, tiny] of Object.entries(limits)) {
      setLimit(`${file} ${name}`, undefined);
      if (tiny.length > 0 && random.chance(probability)) drawn.set(`${file} ${name}`, random.pick(tiny));
    }
  // A change of a cursor discards a window, so it never costs less than one.
  const changeCost = drawn.get(CHANGE_COST);
  if (changeCost !== undefined) drawn.set(WINDOW, Math.min(changeCost, drawn.get(WINDOW) ?? changeCost));
  for (const [limit, value] of drawn) setLimit(limit, value);
  return [...drawn].map(([limit, value]) => `${limit.split(" ")[1]}=${value}`);
}

export function setLimit(fileAndName: string, value: number | undefined): void {
  const variable = variables.get(fileAndName);
  if (variable === undefined) throw new Error(`the source has no ${fileAndName}`);
  variable.set(value ?? structuredClone(variable.real));
}
