// Preloaded into a gateway. On SIGUSR2 it logs the longest pause of the event loop since the previous signal.
import process from "node:process";

const SAMPLE_INTERVAL_MS = 5;

/** The main thread's CPU time does not grow while a busy machine withholds the core. */
function sample() {
  const { user, system } = process.threadCpuUsage();
  return { atMs: performance.now(), cpuMs: (user + system) / 1_000 };
}

let previous = sample();
let longest = { pauseMs: 0, pauseCpuMs: 0 };

function measure() {
  const now = sample();
  longest.pauseMs = Math.max(longest.pauseMs, now.atMs - previous.atMs);
  longest.pauseCpuMs = Math.max(longest.pauseCpuMs, now.cpuMs - previous.cpuMs);
  previous = now;
}

setInterval(measure, SAMPLE_INTERVAL_MS).unref();
process.on("SIGUSR2", () => {
  measure();
  process.stdout.write(`${JSON.stringify({ msg: "longest pause", ...longest })}\n`);
  longest = { pauseMs: 0, pauseCpuMs: 0 };
});
