/** The kinds of warning that can be muted, by the type of their object. */

const OF_WORK = [
  "consumers-missing",
  "consumers-stuck",
  "backlog-growing",
  "redelivery-loop",
  "dead-letters-growing",
  "publishers-blocked",
  "clients-refused",
] as const;

export const MUTABLE_KINDS: Readonly<Record<"queue" | "exchange" | "entity" | "client", readonly string[]>> = {
  queue: [...OF_WORK, "messages-dropped", "dead-letters-lost", "dead-letters-waiting", "due-message-late"],
  exchange: [
    ...["messages-unroutable", "clients-refused", "due-message-late", "nats-consumer-bypassed"],
    // These apply to its outlets.
    ...["outlet-broken", "consumers-missing", "consumers-stuck", "backlog-growing"],
  ],
  entity: [...OF_WORK, "messages-unroutable", "due-message-late"],
  client: ["clients-refused", "limit-near"],
};

/** The longest period that a warning can be given: 31 days. */
export const MAX_PERIOD_SECONDS = 2_678_400;
