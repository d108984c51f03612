import { natsNow, serverTimes } from "@amqp/jetstream/util";
import type { Log } from "../logger.ts";
import { AlarmWatch } from "./alarms.ts";

const MAX_DIFFERENCE_MS = 5_000;
const JUMP_MS = 1_000;
const CHECK_INTERVAL_MS = 1_000;

/**
 * Raises an alarm while the wall clock differs from NATS's, or the NATS servers disagree. `ask` makes a request whose
 * answer has a timestamp.
 */
export function watchClock(log: Log, ask: () => Promise<unknown>): AlarmWatch {
  const difference = (): number => Date.now() - natsNow();
  let known = 0;
  const find = async (): Promise<readonly Record<string, string>[]> => {
    // NATS's clock may have jumped too, as after a laptop's sleep.
    if (Math.abs(difference() - known) > JUMP_MS) await ask();
    known = difference();
    const own = Math.abs(known) > MAX_DIFFERENCE_MS ? [{ clock: known > 0 ? "ahead" : "behind" }] : [];
    const fast = [...serverTimes()].filter(([, time]) => time - natsNow() > MAX_DIFFERENCE_MS);
    return [...own, ...fast.map(([server]) => ({ clock: "ahead", server }))];
  };
  return new AlarmWatch("clock-differs", log, find, CHECK_INTERVAL_MS);
}
