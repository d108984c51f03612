/** The permission that a function demands before it deletes a queue, an exchange or a Service Bus entity. */

declare const ISSUED: unique symbol;

/** Permits one deletion. Only `gateways/verdicts.ts` issues verdicts. */
export interface Verdict {
  readonly [ISSUED]: true;
  /**
   * Whether the deletion is still right. Check it just before the write, because a gateway may have returned or
   * vanished since.
   */
  holds(): boolean;
}

/** The decisions that a front end needs for its own entities. Times are those of `performance.now()`. */
export interface UseVerdicts {
  /** The milliseconds since `usedAt` that count as idle time. */
  idleMs(usedAt: number): number;
  /** Permits a deletion once {@link idleMs} has reached the limit. */
  idle(usedAt: number, limitMs: number): Verdict | undefined;
  /** Permits a deletion if the gateways deny a use, and no absent gateway may return with one. */
  unused(isInUse: () => Promise<boolean>): Promise<Verdict | undefined>;
}
