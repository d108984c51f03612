/** The state and services that the parts of an owner share. */
import type { Conditions } from "../clock.ts";
import type { QueueContext } from "../queue-context.ts";
import type { RecentAcks } from "../state/recent-acks.ts";
import type { StateView } from "../state/view.ts";

export interface OwnerParts extends QueueContext {
  readonly state: StateView;
  readonly acks: RecentAcks;
  /** Checked after each step of the state. */
  readonly conditions: Conditions;
  /**
   * Whether this owner may pull and acknowledge in this tick: it has not ended, and has its lease and its connection.
   */
  isActive(): boolean;
  hasEnded(): boolean;
  /** Schedules a step of the state. */
  changed(): void;
  /**
   * Resolves after a step in which the queue was served. Rejects if there is none for longer than an election takes.
   */
  serving(): Promise<void>;
}
