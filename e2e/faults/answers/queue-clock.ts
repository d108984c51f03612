// Stops the clock of the queues, to which every client then looks fast, whatever the machine's load.
import { fileURLToPath } from "node:url";
import { SYSTEM_CLOCK } from "../../../packages/core/src/queue/clock.ts";

/** Stops the clock in this process, and returns the function that restores it. */
export function stopQueueClock(): () => void {
  const { now } = SYSTEM_CLOCK;
  const stoppedAt = now();
  SYSTEM_CLOCK.now = () => stoppedAt;
  return () => {
    SYSTEM_CLOCK.now = now;
  };
}

/** Runs a gateway from its sources, with a clock that stays stopped. */
export const STOPPED_CLOCK_PROGRAM = [
  process.execPath,
  "--conditions=@amqp/source",
  "--experimental-strip-types",
  `--import=data:text/javascript,(await import("${import.meta.url}")).stopQueueClock()`,
  fileURLToPath(new URL("../../../apps/gateway/src/main.ts", import.meta.url)),
] as const;
