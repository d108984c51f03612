/**
 * Length limits with `reject-publish`. Near its limit a queue is counted after a message arrived, once for all messages that wait.
 * Far below it, a recent count gives each gateway a share of the free room, which it fills without waiting.
 */
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { Queue } from "@amqp/topology";
import type { Wait } from "./backlog.ts";

export interface Load {
  readonly messages: number;
  readonly bytes: number;
}

/** The room that is never shared out. */
const RESERVE: Load = { messages: 1_000, bytes: 1024 * 1024 };
const SHARE_LIFETIME_MS = 1_000;
/** A full queue is counted again while a consumer has credit, because its messages are about to be delivered. */
const MAX_RECOUNTS = 20;
const RECOUNT_DELAY_MS = 5;

export interface AdmissionSource {
  /** Includes every message that was admitted before the call. */
  count(): Promise<Load>;
  /** The number of the latest message that arrived. */
  arrivals(): number;
  gateways(): number;
  /** Whether a consumer of the queue, on any gateway, can take a message. */
  hasCredit(): Promise<boolean>;
}

interface Count {
  readonly room: Load;
  readonly share: Load;
  /** The total of admitted messages, and the latest arrival, when the count began. */
  readonly admitted: Load;
  readonly upTo: number;
  readonly expiresAt: number;
}

export function rejectsPublishes({ state, policy }: Queue): boolean {
  const hasLimit = (policy?.maxLength ?? policy?.maxBytes) !== undefined;
  return state === "ready" && hasLimit && (policy?.overflow ?? "drop-head") !== "drop-head";
}

/** Admits messages to one queue, under one version of its record. */
export class Admission {
  readonly queue: Queue;
  readonly #source: AdmissionSource;
  readonly #admitted: { messages: number; bytes: number } = { messages: 0, bytes: 0 };
  #count: Count | undefined;
  #counting: Wait | undefined;

  constructor(queue: Queue, source: AdmissionSource) {
    this.queue = queue;
    this.#source = source;
  }

  /** Only a count rejects, never the sum of a count and later admissions: consumers may have taken those. */
  fits(load: Load, arrival: number): boolean | Wait {
    const count = this.#count;
    if (count !== undefined) {
      const total = {
        messages: this.#admitted.messages - count.admitted.messages + load.messages,
        bytes: this.#admitted.bytes - count.admitted.bytes + load.bytes,
      };
      if (arrival <= count.upTo) {
        if (isWithin(total, count.room)) return true;
        if (!isWithin(load, count.room)) return false;
      } else if (isWithin(total, count.share) && performance.now() < count.expiresAt) return true;
    }
    this.#counting ??= this.#recount(load);
    return this.#counting;
  }

  admit({ messages, bytes }: Load): void {
    this.#admitted.messages += messages;
    this.#admitted.bytes += bytes;
  }

  async #roomFor(load: Load): Promise<Load> {
    const { maxLength = Number.POSITIVE_INFINITY, maxBytes = Number.POSITIVE_INFINITY } = this.queue.policy ?? {};
    for (let recounts = 0; ; recounts++) {
      const ready = await this.#source.count();
      const room = { messages: maxLength - ready.messages, bytes: maxBytes - ready.bytes };
      const isFinal = isWithin(load, room) || ready.messages + ready.bytes === 0 || recounts === MAX_RECOUNTS;
      if (isFinal || !(await this.#source.hasCredit())) return room;
      await sleep(RECOUNT_DELAY_MS);
    }
  }

  async #recount(load: Load): Promise<void> {
    try {
      await nextTurn(); // the other messages of this turn share the count
      const start = { admitted: { ...this.#admitted }, upTo: this.#source.arrivals() };
      const room = await this.#roomFor(load);
      const parts = 2 * this.#source.gateways();
      const share = {
        messages: (room.messages - RESERVE.messages) / parts,
        bytes: (room.bytes - RESERVE.bytes) / parts,
      };
      this.#count = { ...start, room, share, expiresAt: performance.now() + SHARE_LIFETIME_MS };
    } finally {
      this.#counting = undefined;
    }
  }
}

function isWithin(load: Load, room: Load): boolean {
  return load.messages <= room.messages && load.bytes <= room.bytes;
}
