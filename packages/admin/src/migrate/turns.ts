/**
 * Bounds the memory of a migration and its load on NATS: only a few queues hold messages at a time, in the order of
 * their asking.
 */

const MAX_TURNS = 4;
const MAX_WAITING_BYTES = 32 * 1024 * 1024;

export interface Turn {
  readonly hasWaited: boolean;
  /** Lets the next queue begin while this one waits with so many bytes, if there is room for them. */
  giveWay(bytes: number): void;
  end(): void;
}

export class Turns {
  readonly #asking: (() => void)[] = [];
  #free: number = MAX_TURNS;
  #waitingBytes = 0;

  async take(): Promise<Turn> {
    const hasWaited = this.#free === 0;
    if (hasWaited) await new Promise<void>((resolve) => this.#asking.push(resolve));
    else this.#free--;
    let kept: number | undefined;
    return {
      hasWaited,
      giveWay: (bytes) => {
        if (kept !== undefined || this.#waitingBytes + bytes > MAX_WAITING_BYTES) return;
        kept = bytes;
        this.#waitingBytes += bytes;
        this.#pass();
      },
      end: () => {
        if (kept === undefined) this.#pass();
        else this.#waitingBytes -= kept;
      },
    };
  }

  #pass(): void {
    const next = this.#asking.shift();
    if (next === undefined) this.#free++;
    else next();
  }
}
