// Stops the clock of the queues, to which every client then looks fast, whatever the machine's load.
import { fileURLToPath } from "node:url";
import { natsNow, StreamClock } from "../../../packages/jetstream/src/util/nats-time.ts";

/** Stops the clock in this process, and returns the function that restores it. */
export function stopQueueClock(): () => void {
  const { now } = StreamClock.prototype;
  const stoppedAt = natsNow();
  StreamClock.prototype.now = () => stoppedAt;
  return () => {
    StreamClock.prototype.now = now;
  };
}

/** Runs a gateway from its sources, with a clock that stays stopped. */
export const STOPPED_CLOCK_PROGRAM = [
  process.execPath,
  "--conditions=@amqp/source",
  `--import=data:text/javascript,(await import("${import.meta.url}")).stopQueueClock()`,
  fileURLToPath(new URL("../../../apps/gateway/src/main.ts", import.meta.url)),
] as const;
