/**
 * What V8 is told about this process's memory. For the program and its workers only: its flags are the process's.
 */
import { performance } from "node:perf_hooks";
import process from "node:process";
import { setFlagsFromString } from "node:v8";

/** The first Node.js whose V8 counts buffers with the heap: others would say so on standard error. */
const COUNTS_BUFFERS = 24;
/** Between two looks at how busy this process is, milliseconds. */
const PAUSE = 500;
/** A process that is busy for less of the time is idle. */
const IDLE = 0.05;
/** So long it must have been idle, and so long V8 may take then, in looks: 30 and 20 seconds. */
const REST = 60;
const RETURN = 40;

export function tuneHeap(): void {
  if (Number.parseInt(process.versions.node, 10) >= COUNTS_BUFFERS) spareWholeHeap();
  returnMemoryWhenIdle();
}

/**
 * The bodies of messages are buffers outside of V8's heap. By default it collects the whole heap whenever some 32 MiB of them have
 * come: with bodies of 16 to 64 KiB, that was a third of the gateway's CPU time (docs/operators/performance.md). With the first flag their
 * limit grows with what is in use, as that of the heap. With the second one both may grow to four times of it, which V8 permits
 * larger heaps only: young buffers are then found unused before.
 */
function spareWholeHeap(): void {
  setFlagsFromString("--external-memory-accounted-in-global-limit");
  setFlagsFromString("--heap-growing-percent=300");
}

/**
 * V8 returns what a burst of work has left unused, but in Node.js it takes no process for an idle one (`--trace-memory-reducer`
 * says "high alloc" throughout). With this flag it does, a few steps at a time: half of what 4,000 idle connections took. Work
 * costs twice the CPU time with it: it is set once after each burst, for a moment.
 */
function returnMemoryWhenIdle(): void {
  let before = performance.eventLoopUtilization();
  let idleFor = 0;
  const isReturning = (): boolean => idleFor >= REST && idleFor < REST + RETURN;
  const look = (): void => {
    const now = performance.eventLoopUtilization();
    const isIdle = performance.eventLoopUtilization(now, before).utilization < IDLE;
    before = now;
    const wasReturning = isReturning();
    idleFor = isIdle ? idleFor + 1 : 0;
    if (isReturning() !== wasReturning)
      setFlagsFromString(wasReturning ? "--no-optimize-for-size" : "--optimize-for-size");
  };
  setInterval(look, PAUSE).unref();
}
