/** A timeout for a peer's answer that does not blame the peer when this process was too busy to read it. */
import { performance } from "node:perf_hooks";

/** The timeout starts again if the event loop was busy for this share of it. */
const SATURATED_RATIO = 0.9;
const MAX_EXTENSIONS = 5;

export class Deadline {
  hasExpired: boolean = false;
  readonly #timer: NodeJS.Timeout;
  #lastRead: NodeJS.Immediate | undefined;

  constructor(milliseconds: number, expired?: () => void) {
    let busySince = busyMs();
    let extensions = 0;
    this.#timer = setTimeout(() => {
      const busy = busyMs() - busySince;
      busySince += busy;
      if (busy > milliseconds * SATURATED_RATIO && extensions++ < MAX_EXTENSIONS) this.#timer.refresh();
      // Timers run before sockets are read, and the answer may be waiting in one.
      else
        this.#lastRead = setImmediate(() => {
          this.hasExpired = true;
          expired?.();
        });
    }, milliseconds);
  }

  cancel(): void {
    clearTimeout(this.#timer);
    clearImmediate(this.#lastRead);
  }
}

function busyMs(): number {
  return performance.eventLoopUtilization().active;
}
