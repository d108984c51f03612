/** The parts of a gateway that the trim and the compaction need. */

import type { Topology } from "@amqp/topology";
import type { Lifetime } from "@amqp/util";
import type { LeaderElection } from "../gateways/leader-election.ts";
import type { ReaderStates } from "../gateways/reader-states.ts";
import type { Log } from "../logger.ts";
import type { JetStream } from "../ports/jetstream.ts";
import type { HeaderScan } from "../storage/header-scan.ts";
import type { PurgeFence } from "./purge-fence.ts";

export interface RetentionContext {
  readonly jetstream: JetStream;
  readonly headerScan: HeaderScan;
  readonly readerStates: ReaderStates;
  readonly topology: Topology;
  readonly election: LeaderElection;
  readonly purgeFence: PurgeFence;
  /** Ends when the gateway begins to stop. */
  readonly lifetime: Lifetime;
  readonly log: Log;
}
