/** The parts of an owner that answer the gateways' requests. */
import type { DyingEntries } from "./dying-entries.ts";
import type { Limits } from "./limits.ts";
import type { Reads } from "./reads.ts";
import type { QueueParts } from "./storage.ts";

export interface OperationParts extends QueueParts {
  /** The queue's name as a subject token. */
  readonly name: string;
  readonly reads: Reads;
  readonly limits: Limits;
  readonly letters: DyingEntries;
}
