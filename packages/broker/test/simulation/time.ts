// Replaces Node's timers, clocks and random numbers, so that unchanged source runs on virtual time.
import { AsyncLocalStorage } from "node:async_hooks";
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";
import { type Random, randomOf } from "@amqp/harness/random.ts";

/** A gateway's process. Its tasks wait while it is frozen, and never run once it is dead. */
export class Process {
  isDead = false;
  frozenUntil = 0;
  readonly timers = new Set<Timer>();
  readonly postponed: Task[] = [];
}

interface Task {
  readonly when: number;
  readonly order: number;
  readonly process: Process | undefined;
  run: (() => void) | undefined;
}

const EPOCH_MS = 1_700_000_000_000;
const realImmediate = setImmediate;
const running = new AsyncLocalStorage<Process | undefined>();
/** A binary heap, with the next task first. */
let tasks: Task[] = [];
let scheduled = 0;

export const time = { now: 0 };
export const random: Random = randomOf(0, "");

/** Tasks of the same time run in the order of these calls. */
export function at(when: number, run: () => void, process?: Process): Task {
  const task = { when: Math.max(when, time.now), order: ++scheduled, run, process };
  let index = tasks.length;
  for (let parent = (index - 1) >> 1; index > 0 && isBefore(task, tasks[parent] as Task); parent = (index - 1) >> 1) {
    tasks[index] = tasks[parent] as Task;
    index = parent;
  }
  tasks[index] = task;
  return task;
}

const isBefore = (a: Task, b: Task) => a.when < b.when || (a.when === b.when && a.order < b.order);

function takeNext(): Task | undefined {
  const [next] = tasks;
  const last = tasks.pop() as Task;
  if (tasks.length === 0) return next;
  let index = 0;
  for (let child = 1; child < tasks.length; child = 2 * index + 1) {
    if (child + 1 < tasks.length && isBefore(tasks[child + 1] as Task, tasks[child] as Task)) child++;
    if (isBefore(last, tasks[child] as Task)) break;
    tasks[index] = tasks[child] as Task;
    index = child;
  }
  tasks[index] = last;
  return next;
}

export const sleep = (ms: number) => new Promise<void>((resolve) => at(time.now + ms, resolve));

/** Resolves to whether the condition held in time. */
export async function until(condition: () => boolean, timeoutMs: number): Promise<boolean> {
  for (const end = time.now + timeoutMs; !condition(); await sleep(100)) if (time.now >= end) return false;
  return true;
}

export async function freeze(process: Process, ms: number): Promise<void> {
  process.frozenUntil = time.now + ms;
  await sleep(ms);
  for (const task of process.postponed.splice(0)) at(time.now, () => task.run?.(), process);
}

class Timer {
  readonly #process = running.getStore();
  readonly #fire: () => void;
  readonly #ms: number;
  readonly origin = Error.stackTraceLimit > 0 ? new Error().stack : "";
  #task: Task | undefined;

  constructor(run: () => void, ms: number, repeats = false) {
    this.#ms = ms;
    this.#fire = () => {
      if (repeats) this.refresh();
      else this.close();
      run();
    };
    this.refresh();
  }

  refresh() {
    this.close();
    this.#task = at(time.now + this.#ms, this.#fire, this.#process);
    this.#process?.timers.add(this);
    return this;
  }

  close() {
    if (this.#task) this.#task.run = undefined;
    this.#process?.timers.delete(this);
  }

  [Symbol.dispose]() {
    this.close();
  }

  ref() {
    return this;
  }

  unref() {
    return this;
  }

  toString() {
    return `${this.#ms} ms ${this.origin}`;
  }
}

const clear = (timer?: Timer) => timer?.close();
const randomBytes = (length: number) => Buffer.from(Array.from({ length }, () => random.integer(0, 255)));

/** For a process of its own, before it loads the source. */
export function installVirtualTime() {
  Object.assign(globalThis, {
    setTimeout: (run: () => void, ms = 1) => new Timer(run, Math.max(1, ms)),
    setInterval: (run: () => void, ms: number) => new Timer(run, Math.max(1, ms), true),
    setImmediate: (run: () => void) => new Timer(run, 0),
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: clear,
  });
  Object.assign(timers, {
    setImmediate: () => new Promise((resolve) => setImmediate(resolve)),
    setTimeout: (ms: number, value: unknown, { signal }: { signal?: AbortSignal } = {}) =>
      new Promise((resolve, reject) => {
        signal?.throwIfAborted();
        const abort = () => {
          clearTimeout(timer);
          reject(signal?.reason);
        };
        const timer = setTimeout(() => {
          signal?.removeEventListener("abort", abort);
          resolve(value);
        }, ms);
        signal?.addEventListener("abort", abort);
      }),
  });
  Object.assign(crypto, { randomBytes, randomUUID: () => randomBytes(16).toString("hex") });
  Object.defineProperty(performance, "timeOrigin", { value: EPOCH_MS });
  performance.now = () => time.now;
  performance.eventLoopUtilization = () => ({ active: 0, idle: time.now, utilization: 0 });
  Date.now = () => EPOCH_MS + Math.floor(time.now);
  Math.random = () => random.next();
  syncBuiltinESMExports();
}

/** Runs `main` to its end. All promises settle between two tasks. */
export function runVirtually(seed: number, limitMs: number, main: () => Promise<void>): Promise<void> {
  [tasks, time.now] = [[], 0];
  Object.assign(random, randomOf(seed, "simulation"));
  return new Promise((resolve, reject) => {
    let isOver = false;
    const step = () => {
      while (!isOver) {
        const task = takeNext();
        if (task === undefined || task.when > limitMs) {
          isOver = true;
          return reject(new Error("the run does not end"));
        }
        if (task.run === undefined || task.process?.isDead) continue;
        time.now = task.when;
        if (time.now >= (task.process?.frozenUntil ?? 0)) return running.run(task.process, task.run);
        task.process?.postponed.push(task);
      }
    };
    // Node runs the promises between two callbacks of one turn too, which saves most turns of the event loop.
    const turn = () => {
      for (let count = 0; count < 200; count++) realImmediate(step);
      if (!isOver) realImmediate(turn);
    };
    void main()
      .finally(() => {
        isOver = true;
      })
      .then(resolve, reject);
    turn();
  });
}
