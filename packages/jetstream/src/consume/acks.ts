/**
 * Sends ack, nak, term and in-progress, and proves that JetStream has processed them.
 */

import { atMost } from "@amqp/util";
import { JetStreamError } from "../api/errors.ts";
import { isNoResponders } from "../connection/client-errors.ts";
import type { Connection } from "../connection/connection.ts";
import type { StreamRequests } from "../stream/stream-requests.ts";
import { IN_PROGRESS, probeSubject, toAckSubject } from "./delivery.ts";

const encoder = new TextEncoder();
const ACK = encoder.encode("+ACK");
const TERM = encoder.encode("+TERM");
const PROGRESS = encoder.encode(IN_PROGRESS);
const NAK = encoder.encode("-NAK");
/**
 * A nak with a delay is written into the consumer's state, so the message is due after a restart too; the plain nak
 * that follows requeues it now, in the order of the naks. A busy server may process the two a while apart: if the
 * message were due by then, somebody would have it already, and the plain nak would have it delivered again.
 */
const NAK_LATER = encoder.encode('-NAK {"delay":1000000000}');

const ATTEMPT_MS = 1_000;
const FIRST_PROBE_TIMEOUT_MS = 10_000;

/** How a pulled message is acknowledged. `progress` restarts its ack wait. */
export type Settlement = "ack" | "nak" | "term" | "progress";

/** The acknowledgements for one stream's consumers. */
export class Acks {
  readonly #connection: Connection;
  readonly #stream: StreamRequests;
  readonly #timeout: number;
  /** Settlements made while disconnected. They stay valid for every delivery that JetStream remembers. */
  #held: { readonly token: string; readonly how: Settlement }[] = [];

  /** The stream's requests must use this connection too, so that none overtakes an acknowledgement. */
  constructor(connection: Connection, stream: StreamRequests, timeoutMs: number) {
    this.#connection = connection;
    this.#stream = stream;
    this.#timeout = timeoutMs;
    connection.follow({ up: () => this.#up() });
  }

  settle(token: string, how: Settlement): void {
    const { wire } = this.#connection;
    if (!this.#connection.isUp) {
      if (how !== "progress") this.#held.push({ token, how });
      return;
    }
    if (how === "ack") wire.settle(token, ACK);
    else if (how === "nak") {
      wire.settle(token, NAK_LATER);
      wire.settle(token, NAK);
    } else wire.settle(token, how === "term" ? TERM : PROGRESS);
  }

  /**
   * Settles a delivery that this process has not received. A nak is plain, and a restart may forget it: a delayed nak
   * of a message that is requeued already takes time in proportion to all requeued messages.
   */
  settleOrphan(consumer: string, sequence: number, deliverySequence: number, how: Settlement): void {
    const token = toAckSubject(this.#stream.name, consumer, sequence, deliverySequence);
    if (how === "nak" && this.#connection.isUp) this.#connection.wire.settle(token, NAK);
    else this.settle(token, how);
  }

  /**
   * Resolves to whether the first probe was answered, however late:
   * otherwise the caller repeats its acknowledgements, which would make a slow server slower still.
   */
  async settled(consumer: string): Promise<boolean> {
    const probe = (timeoutMs: number): Promise<boolean> => this.#stream.consumers.probe(consumer, timeoutMs);
    let deadline = performance.now() + this.#timeout;
    let fewestPending: number | undefined;
    let isFirstAnswered = false;
    const first = probe(FIRST_PROBE_TIMEOUT_MS).then((isAnswered) => {
      isFirstAnswered = isAnswered;
    });
    await atMost(ATTEMPT_MS, first);
    while (!isFirstAnswered) {
      const info = await this.#stream.consumers.info(consumer);
      // A deleted consumer answers nothing, and has nothing to process.
      if (info === undefined) return true;
      // NATS can need a minute for half a million acknowledgements. While their number falls, it is not silent.
      fewestPending ??= info.num_ack_pending;
      if (info.num_ack_pending < fewestPending) {
        fewestPending = info.num_ack_pending;
        deadline = performance.now() + this.#timeout;
      }
      if (performance.now() >= deadline)
        throw new JetStreamError(`settlements of ${consumer}: no answer`, { code: 0, timeout: true });
      if (await probe(ATTEMPT_MS)) break;
    }
    return isFirstAnswered;
  }

  async isUnserved(consumer: string): Promise<boolean> {
    const connection = this.#connection;
    if (!connection.isUp) return false;
    return await connection
      .request(probeSubject(this.#stream.name, consumer), IN_PROGRESS, { timeout: ATTEMPT_MS })
      .then(() => false, isNoResponders);
  }

  #up(): void {
    const held = this.#held;
    this.#held = [];
    for (const { token, how } of held) this.settle(token, how);
  }
}
