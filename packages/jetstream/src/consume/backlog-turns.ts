import { memoryLimit } from "@amqp/util";

const MEMORY_PER_TURN_BYTES: number = 128 * 1024 * 1024;
const MEMORY_BYTES: number = memoryLimit();
/** Long enough to read a block, so that the server need not load it again. */
const TURN_MS = 100;
/** New pulls can arrive for ever, so a waiting one gets a turn after so many of them. */
const MAX_OVERTAKES = 8;

export interface TurnTaker {
  /** Called when the taker gets the turn that it waited for. */
  resume(): void;
}

export class BacklogTurns {
  readonly size: number;
  /** The holders of turns, each with the start of its turn by the monotonic clock. */
  readonly #holders: Map<TurnTaker, number> = new Map();
  /** New pulls come first: most of them find no backlog. */
  readonly #new: Set<TurnTaker> = new Set();
  readonly #waiting: Set<TurnTaker> = new Set();
  /** The new pulls that have overtaken the first waiting one. */
  #overtakes = 0;

  constructor(size: number) {
    this.size = size;
  }

  isHeldBy(taker: TurnTaker): boolean {
    return this.#holders.has(taker);
  }

  /** Whether the taker's time is up, and another one waits. */
  isOver(taker: TurnTaker): boolean {
    const since = this.#holders.get(taker);
    return since !== undefined && performance.now() - since > TURN_MS && this.#new.size + this.#waiting.size > 0;
  }

  /** Asks for a turn. False if the taker has to wait. */
  take(taker: TurnTaker, isNew: boolean): boolean {
    if (this.#holders.has(taker)) return true;
    if (this.#holders.size < this.size) this.#holders.set(taker, performance.now());
    else if (!this.#new.has(taker)) (isNew ? this.#new : this.#waiting).add(taker);
    return this.#holders.has(taker);
  }

  leave(taker: TurnTaker): void {
    this.#new.delete(taker);
    this.#waiting.delete(taker);
    this.release(taker);
  }

  release(taker: TurnTaker): void {
    if (!this.#holders.delete(taker)) return;
    const isForNew = this.#new.size > 0 && (this.#waiting.size === 0 || this.#overtakes < MAX_OVERTAKES);
    this.#overtakes = isForNew && this.#waiting.size > 0 ? this.#overtakes + 1 : 0;
    const line = isForNew ? this.#new : this.#waiting;
    const [next] = line;
    if (next === undefined) return;
    line.delete(next);
    this.#holders.set(next, performance.now());
    next.resume();
  }
}

/** All streams of the process share them. */
export const LOCAL_SERVER_TURNS: BacklogTurns = new BacklogTurns(
  Math.max(2, Math.floor(MEMORY_BYTES / MEMORY_PER_TURN_BYTES)),
);
