/**
 * The steps of a gateway's boot, undone in reverse order to stop it. Nothing is left behind, whether a step fails, a
 * signal arrives between two steps, or the gateway stops normally.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "../telemetry/log.ts";

/**
 * The time limit for undoing one step. The remaining steps must still be undone before an orchestrator kills the
 * process.
 */
const UNDO_TIMEOUT_MS = 10_000;
/**
 * The timeout for steps that limit themselves: nested ones, and the embedded server, whose stop takes longer with each
 * queue.
 */
export const SELF_LIMITED_TIMEOUT_MS = 1_800_000;

/** The completed steps, and how to undo them. */
export class Steps {
  readonly #log: Logger;
  readonly #signal: AbortSignal | undefined;
  readonly #undos: { readonly undo: () => Promise<unknown>; readonly timeoutMs: number }[] = [];
  readonly #undoing: AbortController = new AbortController();
  #undone: Promise<void> | undefined;

  /** @param signal aborted: no further step begins, and the signal's reason is thrown */
  constructor(log: Logger, signal?: AbortSignal) {
    this.#log = log;
    this.#signal = signal;
  }

  /**
   * Runs the next step.
   * @param undo releases the result of `start`, within `timeoutMs`
   */
  async take<T>(
    start: () => Promise<T>,
    undo?: (value: T) => Promise<unknown>,
    timeoutMs: number = UNDO_TIMEOUT_MS,
  ): Promise<T> {
    this.#signal?.throwIfAborted();
    const value = await start();
    // The other steps were undone while this one ran.
    if (this.#undone !== undefined) await undo?.(value);
    else if (undo !== undefined) this.#undos.push({ undo: () => undo(value), timeoutMs });
    return value;
  }

  /**
   * Like {@link take}, for a slow step: an abort does not wait for it, and it is undone when it completes. `undo` may
   * wait for `waitMs` more.
   */
  async takeLong<T>(start: () => Promise<T>, undo: (value: T) => Promise<unknown>, waitMs: number = 0): Promise<T> {
    this.#signal?.throwIfAborted();
    const starting = start();
    let abort = (): void => undefined;
    const aborted = new Promise<never>((_, reject) => {
      abort = (): void => reject(this.#signal?.reason);
    });
    this.#signal?.addEventListener("abort", abort);
    try {
      const value = await Promise.race([starting, aborted]);
      this.#undos.push({ undo: () => undo(value), timeoutMs: UNDO_TIMEOUT_MS + waitMs });
      return value;
    } catch (error) {
      if (this.#signal?.aborted === true) starting.then(undo).catch(() => undefined);
      throw error;
    } finally {
      this.#signal?.removeEventListener("abort", abort);
    }
  }

  /** Steps that can be undone on their own. They are aborted and undone with these at the latest. */
  nested(): Steps {
    const signal = AbortSignal.any([this.#undoing.signal, ...(this.#signal === undefined ? [] : [this.#signal])]);
    const steps = new Steps(this.#log, signal);
    this.#undos.push({ undo: () => steps.undo(), timeoutMs: SELF_LIMITED_TIMEOUT_MS });
    return steps;
  }

  get isAborted(): boolean {
    return this.#signal?.aborted === true;
  }

  /** Ends the start. Throws if the signal was aborted during the last step. */
  done(): void {
    this.#signal?.throwIfAborted();
  }

  /**
   * Undoes all steps once, the last first. Never rejects: a failure is logged, and the remaining steps are still
   * undone.
   */
  undo(): Promise<void> {
    this.#undoing.abort();
    this.#undone ??= this.#undo();
    return this.#undone;
  }

  async #undo(): Promise<void> {
    for (let step = this.#undos.pop(); step !== undefined; step = this.#undos.pop()) {
      const { undo, timeoutMs } = step;
      const late = new AbortController();
      try {
        await Promise.race([
          undo(),
          sleep(timeoutMs, undefined, { signal: late.signal }).then(() => {
            throw new Error(`it took longer than ${timeoutMs} ms`);
          }),
        ]);
      } catch (error) {
        this.#log.error({ err: error }, "the shutdown failed");
      } finally {
        late.abort();
      }
    }
  }
}
