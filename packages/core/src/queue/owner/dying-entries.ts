/** Turns the messages that the state gives up into dead letters, and removes each when its dead letter is stored. */

import { untilDone } from "@amqp/jetstream/util";
import type { Queue } from "@amqp/topology";
import { fromSubject } from "@amqp/translator";
import type { DeathReason } from "../../ports/message.ts";
import { shownName } from "../../ports/shown-name.ts";
import { within } from "../clock.ts";
import type { Message } from "../protocol.ts";
import type { Entry } from "../state/view.ts";
import type { QueueParts } from "./storage.ts";

const RETRY_DELAY_MS = 1_000;

export class DyingEntries {
  readonly #parts: QueueParts;
  readonly #type: Queue["type"];
  /** Resolve when a dead letter is stored, or starts to wait for a target queue. */
  readonly #attempts: Set<Promise<void>> = new Set();
  #loading: Promise<unknown> = Promise.resolve();

  constructor(parts: QueueParts, type: Queue["type"]) {
    this.#parts = parts;
    this.#type = type;
  }

  send(entry: Entry, reason: DeathReason): void {
    const { promise: attempt, resolve } = Promise.withResolvers<void>();
    const attempted = (): void => {
      this.#attempts.delete(attempt);
      resolve();
    };
    this.#attempts.add(attempt);
    void this.#send(entry, reason, attempted).then(attempted);
  }

  /** Resolves when the messages that were given up until now are removed or wait for a target queue, or after the timeout. */
  async sent(timeoutMs: number): Promise<void> {
    if (this.#attempts.size > 0) await within(this.#parts.clock, timeoutMs, Promise.all(this.#attempts));
  }

  async #send(entry: Entry, reason: DeathReason, parked: () => void): Promise<void> {
    const { state, topology, deadLetters, codec, acks } = this.#parts;
    const isHeld = (): boolean => state.ledger.has(entry) && !this.#parts.hasEnded();
    const policy = state.policy?.deadLetter;
    const message = entry.message ?? (await this.#load(entry, isHeld));
    if (!isHeld()) return;
    if (message === undefined)
      return this.#parts
        .storages()
        .find(({ level }) => level === entry.level)
        ?.unreadable(entry);
    const address = fromSubject(message.routed?.origin ?? message.subject, topology.root);
    if (address !== undefined && policy !== undefined) {
      const { format, body, routed } = message;
      const own = entry.properties ?? message.properties;
      const failures = entry.failures + (reason === "rejected" || reason === "delivery_limit" ? 1 : 0);
      // Without the profile, only the header of AMQP 1.0 takes the count to the next queue.
      const isCounted = this.#type === "quorum" && format === "amqp-1.0" && failures > 0;
      const properties = isCounted
        ? codec.withDeliveryCount({ properties: own, format, body }, failures, failures)
        : own;
      const history = {
        isDeadLetter: routed?.isDeadLetter === true,
        hiddenKeys: routed?.hiddenKeys,
        formerFailures: (routed?.formerFailures ?? 0) + failures,
      };
      const dying = { ...address, properties, format, body, ...history };
      if (!(await deadLetters.send(entry.level.name, policy, dying, reason, isHeld, parked))) return;
    }
    if (isHeld()) state.deadLettered(entry);
    // The next owner hears of it from this gateway.
    else acks.add(entry.sequence, 0);
    this.#parts.changed();
  }

  /** Reads an entry's message from the stream. Reads run one at a time, which keeps their order. */
  #load({ sequence, level }: Entry, isWanted: () => boolean): Promise<Message | undefined> {
    const { jetstream, log } = this.#parts;
    const task = {
      name: "dead-letter",
      failure: "a dead letter was not stored",
      fields: { queue: shownName(level.name) },
      log,
    };
    const loading = this.#loading.then(() =>
      untilDone({ ...task, delayMs: RETRY_DELAY_MS, isWanted }, () => jetstream.readMessage(sequence)),
    );
    this.#loading = loading;
    return loading;
  }
}
