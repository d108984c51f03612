// Dispositions on their way out: deliveries settled one after another with the same state leave as one range. A host
// settles message by message, as its store confirms them; the peer gets one frame for a run of them.
import { Role } from "@amqp/codec10";
import type { StateInput } from "./inputs.ts";
import type { Outbox } from "./outbox.ts";
import { advance } from "./serial.ts";

/** Which deliveries are meant: those that this side received, or those that it sent. */
type Side = (typeof Role)[keyof typeof Role];

export class Settlements {
  readonly #outbox: Outbox;
  readonly #channel: number;
  #role: Side = Role.RECEIVER;
  #first = 0;
  #last = 0;
  #settled = false;
  #state: StateInput | undefined;
  #open = false;

  constructor(outbox: Outbox, channel: number) {
    this.#outbox = outbox;
    this.#channel = channel;
  }

  add(role: Side, id: number, state: StateInput | undefined, { settled }: { settled: boolean }): void {
    if (this.#open) {
      const same = role === this.#role && settled === this.#settled && sameState(state, this.#state);
      if (same && id === advance(this.#last, 1)) {
        this.#last = id;
        return;
      }
      this.flush();
    }
    this.#open = true;
    this.#role = role;
    this.#first = id;
    this.#last = id;
    this.#settled = settled;
    this.#state = state;
  }

  /** Writes the pending range. */
  flush(): void {
    if (!this.#open) return;
    this.#open = false;
    const last = this.#last === this.#first ? undefined : this.#last;
    this.#outbox.disposition(this.#channel, this.#role, this.#first, last, this.#settled, this.#state);
  }
}

/** States with contents are the same where they are one object: comparing them costs more than a frame. */
function sameState(one: StateInput | undefined, other: StateInput | undefined): boolean {
  if (one === other) return true;
  return one?.type === other?.type && (one?.type === "accepted" || one?.type === "released");
}
