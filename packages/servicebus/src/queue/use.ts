// Counts what this replica's clients do with an entity's messages, for monitoring. The sessions of an entity share its counts.

import type { ReturnCause } from "@amqp/core/ports";
import type { HeldMessage } from "./held-message.ts";

const MAX_DETACHED_PEERS = 100;

/** How the clients of one gateway use a Service Bus queue or subscription. The totals count from the gateway's start. */
export interface EntityUse {
  /** As in `EntityStatus`. */
  readonly path: string;
  readonly delivered: number;
  readonly redelivered: number;
  readonly completed: number;
  /** Messages for which a client has sent any outcome. */
  readonly settled: number;
  /** The deliveries of messages that had already come back many times. */
  readonly looped?: number;
  /** The deliveries that came back, by cause. */
  readonly returns?: Readonly<Record<string, number>> | undefined;
  /** The messages that are locked for the attached receivers. */
  readonly locked: number;
  /** The address and port of each attached receiver. */
  readonly receivers: readonly string[];
  /** Each client's number of locked messages, with the one that it has held longest. Absent from an earlier version. */
  readonly holders?: readonly {
    readonly peer: string;
    readonly count: number;
    readonly sequence: number;
    readonly heldMs: number;
    /** As in `HeldReport`. */
    readonly finished?: number;
    readonly passed?: number;
  }[];
}

/** An attached receiver. Those of one queue or session share its locks. */
export interface AttachedReceiver {
  readonly peer: string;
  readonly locks: { readonly all: readonly HeldMessage[] };
}

export class Use {
  delivered = 0;
  redelivered = 0;
  completed = 0;
  settled = 0;
  looped = 0;
  readonly receivers: Set<AttachedReceiver> = new Set();
  /** By peer: how many messages it has settled, and the highest sequence among them. */
  readonly #progress: Map<string, { readonly finished: number; readonly upTo: number }> = new Map();
  #returns: Record<string, number> | undefined;

  /** Counts a client's outcome. */
  countSettlement({ holder, sequence }: HeldMessage): void {
    this.settled++;
    if (holder === undefined) return;
    if (this.#progress.size > 2 * this.receivers.size + MAX_DETACHED_PEERS) this.#progress.clear();
    const { finished = 0, upTo = 0 } = this.#progress.get(holder.peer) ?? {};
    this.#progress.set(holder.peer, { finished: finished + 1, upTo: Math.max(upTo, sequence) });
  }

  countReturn(cause: ReturnCause): void {
    this.#returns = { ...this.#returns, [cause]: (this.#returns?.[cause] ?? 0) + 1 };
  }

  /** Reports an entity's use. Undefined if no client has received from the entity. */
  report(path: string): EntityUse | undefined {
    const { delivered, redelivered, completed, settled } = this;
    const receivers = [...this.receivers];
    if (delivered === 0 && receivers.length === 0) return undefined;
    const locked = [...new Set(receivers.map(({ locks }) => locks))].flatMap(({ all }) => all);
    const held = locked.flatMap(({ holder, sequence }) => (holder === undefined ? [] : { ...holder, sequence }));
    const holders = [...Map.groupBy(held, ({ peer }) => peer)].map(([peer, own]) => {
      const { sequence, since } = own.reduce((oldest, each) => (each.since < oldest.since ? each : oldest));
      const { finished = 0, upTo = 0 } = this.#progress.get(peer) ?? {};
      const passed = own.filter((each) => each.sequence < upTo).length;
      return { peer, count: own.length, sequence, finished, passed, heldMs: Math.round(performance.now() - since) };
    });
    const peers = receivers.map(({ peer }) => peer);
    return {
      path,
      delivered,
      redelivered,
      completed,
      settled,
      looped: this.looped,
      returns: this.#returns,
      locked: locked.length,
      receivers: peers,
      holders,
    };
  }
}
