/**
 * The state that the routing of a gateway shares with the routings of its logins, so that its limits and flushes cover
 * their messages too.
 */

import type { Queue } from "@amqp/topology";
import { Admission, type AdmissionSource, rejectsPublishes } from "./admission.ts";
import { Bypasses } from "./bypasses.ts";
import { DeadLetterPace } from "./dead-letter-pace.ts";
import type { RoutingOptions } from "./options.ts";
import { RoutedCopies } from "./routed-copies.ts";

export class SharedRouting {
  readonly bypasses: Bypasses = new Bypasses();
  readonly inFlight: RoutedCopies = new RoutedCopies();
  /** The admission state of the queues that reject publishes at a limit. */
  readonly admissions: Map<string, Admission> = new Map();
  readonly pace: DeadLetterPace;
  /** Numbers the messages in the order of their arrival. */
  arrivals: number = 0;
  readonly #options: RoutingOptions;

  constructor(options: RoutingOptions) {
    this.#options = options;
    this.pace = new DeadLetterPace((...round) => options.pacePublishes(...round));
  }

  queueChanged(name: string, queue: Queue | undefined): void {
    this.pace.queueChanged(name, queue);
    this.admissions.delete(name);
    if (queue === undefined || !rejectsPublishes(queue)) return;
    const source: AdmissionSource = {
      reserve: (load, end) => this.#options.reserve(queue, load, end),
      flushed: () => this.inFlight.flushed(),
      arrivals: () => this.arrivals,
    };
    this.admissions.set(name, new Admission(queue, source));
  }
}
