/**
 * Keeps a call between gateways from taking effect after its caller has had the answer to a repeat.
 *
 * A partition can delay an attempt for as long as it lasts. A client may have undone the operation by then: a late
 * deletion would remove the queue that was declared again, with its messages. A late attempt is refused with
 * {@link NotLeading}, so that a caller that still waits repeats it.
 */

import { Discarded } from "../ports/jetstream.ts";
import { uniqueId } from "./gateway-lease.ts";
import { NotLeading } from "./leader-election.ts";
import type { CallStamp } from "./rpc.ts";

/** The stamps of one call's attempts. */
export interface CallAttempts {
  stamp(): CallStamp;
  /** The last attempt has failed or was given up, and may still arrive. */
  abandon(): void;
}

/** Stamps the calls that this gateway makes. */
export class CallStamps {
  readonly #revision: () => number;
  readonly #caller: string = uniqueId();
  #calls = 0;
  #abandoned = 0;

  /** `revision`: that of this gateway's cache. */
  constructor(revision: () => number) {
    this.#revision = revision;
  }

  begin(): CallAttempts {
    const call = ++this.#calls;
    return {
      stamp: () => ({ caller: this.#caller, call, abandoned: this.#abandoned, revision: this.#revision() }),
      abandon: () => void this.#abandoned++,
    };
  }
}

/** Recognises late and repeated calls by their stamps, on the gateway that answers them. */
export class LateCalls {
  /** The highest {@link CallStamp.abandoned} of each caller that has abandoned an attempt. */
  readonly #abandoned: Map<string, number> = new Map<string, number>();
  readonly #running: Map<string, { readonly answer: Promise<unknown>; readonly wanted: AbortController }> = new Map();

  /** Throws if the caller had abandoned more attempts at a call that has arrived already. */
  refuseOvertaken({ caller, abandoned }: CallStamp): void {
    const highest = this.#abandoned.get(caller) ?? 0;
    if (abandoned < highest) throw new NotLeading("a later call has overtaken this one");
    if (abandoned > highest) this.#abandoned.set(caller, abandoned);
  }

  /**
   * Runs an operation of the leader, or joins an earlier attempt of the same call.
   * @param ledSince the bucket's revision at which this gateway took the lead
   */
  async lead(
    { caller, call, revision }: CallStamp,
    ledSince: number,
    work: (signal: AbortSignal) => Promise<unknown>,
  ): Promise<unknown> {
    // The call is older than this leadership, so another leader may already have answered a repeat of it.
    if (revision < ledSince) throw new NotLeading("the call was sent before this gateway became the topology leader");
    const key = `${caller} ${call}`;
    const running = this.#running.get(key);
    if (running !== undefined) return await running.answer;
    const wanted = new AbortController();
    const answer = work(wanted.signal).finally(() => this.#running.delete(key));
    this.#running.set(key, { answer, wanted });
    return await answer;
  }

  /** The call's client has left. */
  cancel({ caller, call }: CallStamp): void {
    this.#running.get(`${caller} ${call}`)?.wanted.abort(new Discarded());
  }
}
