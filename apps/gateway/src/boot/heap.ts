/** Tunes V8's memory management. The flags apply to the whole process, so only the program and its workers set them. */
import { performance } from "node:perf_hooks";
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from "node:v8";

/** How often the event loop's utilization is sampled. */
const POLL_INTERVAL_MS = 500;
/** Below this event loop utilization the process is idle. */
const IDLE_UTILIZATION = 0.05;
const MAX_IDLE_UTILIZATION = 0.2;
/** The heap shrinks after 30 idle seconds, and for 20 seconds. */
const IDLE_POLLS_BEFORE_SHRINK = 60;
const SHRINK_POLLS = 40;
/** A heap may grow by this much between two full collections, within these percentages. */
const GARBAGE_BYTES: number = 100 * 1024 * 1024;
const GROWTH_PERCENT = { min: 25, max: 300 };
/** The heap's smallest size in so many polls stands for its live objects. */
const HEAP_POLLS = 20;
/** A larger young generation is collected less often, and keeps the buffers of more delivered messages. */
const MAX_YOUNG_BYTES: number = 64 * 1024 * 1024;

let isTuned = false;

/**
 * The most that the next full collection may find alive; 0 without {@link tuneHeap}, in a process that belongs to
 * another program. The size after the previous collection would be too small, because a heap can grow fourfold in
 * between.
 */
export function usedHeapBytes(): number {
  return isTuned ? getHeapStatistics().used_heap_size : 0;
}

export function tuneHeap(): void {
  isTuned = true;
  reduceFullCollections();
  returnMemoryWhenIdle();
}

/**
 * Message bodies are buffers outside V8's heap. By default V8 collects the whole heap after about every 32 MiB of them:
 * with bodies of 16 to 64 KiB, that was a third of the gateway's CPU time (docs/contributors/design/performance.md).
 * The first flag makes their limit grow with the memory in use, like the heap's. The second lets both grow to four
 * times that memory, which V8 otherwise permits only larger heaps, so young buffers are freed before a full collection
 * is due. A large heap, as with thousands of queues, grows by less, and so do many buffers.
 */
function reduceFullCollections(): void {
  setFlagsFromString("--external-memory-accounted-in-global-limit");
  const sizes: number[] = [];
  const poll = (): void => {
    const { used_heap_size: heapBytes, external_memory: bufferBytes } = getHeapStatistics();
    if (sizes.push(heapBytes) > HEAP_POLLS) sizes.shift();
    const percent = Math.round((100 * GARBAGE_BYTES) / Math.max(Math.min(...sizes), bufferBytes));
    setFlagsFromString(`--heap-growing-percent=${Math.max(GROWTH_PERCENT.min, Math.min(percent, GROWTH_PERCENT.max))}`);
    limitYoungGeneration();
  };
  poll();
  setInterval(poll, POLL_INTERVAL_MS).unref();
}

/** V8 reads the young generation's maximum size only at its start, but the growth factor at each growth. */
function limitYoungGeneration(): void {
  const bytes = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space")?.space_size ?? 0;
  setFlagsFromString(`--semi-space-growth-factor=${bytes * 2 > MAX_YOUNG_BYTES ? 1 : 2}`);
}

/**
 * V8 can release the memory that a burst of work left unused, but under Node.js it never considers a process idle
 * (`--trace-memory-reducer` says "high alloc" throughout). With this flag it releases memory in steps: half of what
 * 4,000 idle connections took. The flag doubles the CPU time of work, so it is set only briefly after each burst.
 */
function returnMemoryWhenIdle(): void {
  let before = performance.eventLoopUtilization();
  let idleFor = 0;
  const isReturning = (): boolean =>
    idleFor >= IDLE_POLLS_BEFORE_SHRINK && idleFor < IDLE_POLLS_BEFORE_SHRINK + SHRINK_POLLS;
  const poll = (): void => {
    const now = performance.eventLoopUtilization();
    // Thousands of idle queues take both memory and a little time.
    const idleBelow = IDLE_UTILIZATION * Math.max(1, getHeapStatistics().used_heap_size / GARBAGE_BYTES);
    const isIdle =
      performance.eventLoopUtilization(now, before).utilization < Math.min(idleBelow, MAX_IDLE_UTILIZATION);
    before = now;
    const wasReturning = isReturning();
    idleFor = isIdle ? idleFor + 1 : 0;
    if (isReturning() !== wasReturning)
      setFlagsFromString(wasReturning ? "--no-optimize-for-size" : "--optimize-for-size");
  };
  setInterval(poll, POLL_INTERVAL_MS).unref();
}
