// The clock for laws about time: "at once", "before the lease ends". It advances by timers of this process, so that
// where other processes hold the machine up it runs slower in the same measure. What a test says of milliseconds then
// holds on a busy machine too; on an idle one they are the ordinary ones.
// Not the global timers, which a test may have replaced.
import { clearInterval, setInterval } from "node:timers";

const STEP = 1;

let now = 0;
let timer: NodeJS.Timeout | undefined;

/** Milliseconds, as `performance.now()`, of which none pass while this process is kept from running. */
export function ownTime(): number {
  timer ??= setInterval(() => {
    now += STEP;
  }, STEP).unref();
  return now;
}

/**
 * Stops the clock until it is next read. It takes up to a tenth of a core, and the process goes on with other test
 * files.
 */
export function stopOwnTime(): void {
  clearInterval(timer);
  timer = undefined;
}
