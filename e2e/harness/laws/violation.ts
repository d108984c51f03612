// What a law says when it is broken.

import type { Publish } from "./history.ts";

/** One breach, with what a reader needs to find it in the history. */
export interface Violation {
  readonly law: string;
  readonly text: string;
  readonly message?: string;
  readonly queue?: string;
  /** When, where no message tells it. */
  readonly at?: number;
}

/** A confirmed message that never came from a queue that certainly was bound. */
export interface Missing {
  readonly queue: string;
  readonly publish: Publish;
}
