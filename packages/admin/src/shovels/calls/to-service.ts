/**
 * Carries the requests in a queue to a NATS service, and publishes the answers to their `reply-to`. A request is
 * acknowledged after its answer is stored. It returns to its queue if the service cannot have run or the shovel stops,
 * and is rejected after any other failure.
 */

import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { encodeProperties } from "@amqp/codec";
import type { Delivery, Outcome } from "@amqp/core/ports";
import { type AmqpMessage, Failure, hopOf, MAX_HOPS, readAmqp, toErrorAnswer } from "./content.ts";
import type { NatsMessage } from "./nats.ts";
import type { CallSession, Calls } from "./session.ts";
import { hasWildcard, toCallSubject } from "./subjects.ts";
import { WaitingRequests } from "./waiting-requests.ts";

const RETRY_DELAY_MS = 1_000;

export class CallsToService implements Calls {
  readonly #session: CallSession;
  readonly #queue: string;
  readonly #stopping: AbortController = new AbortController();
  /** The waiting requests; set only if the routing key chooses among several services. */
  readonly #waiting: WaitingRequests | undefined;
  #pending = 0;

  constructor(session: CallSession) {
    this.#session = session;
    this.#queue = session.definition.amqp.queue ?? "";
    this.#waiting = hasWildcard(session.definition.subject) ? new WaitingRequests() : undefined;
    // Each request that waits for a service listens to the signal.
    setMaxListeners(0, this.#stopping.signal);
  }

  get pending(): number {
    return this.#pending;
  }

  async start(): Promise<void> {
    const { definition, amqp, lost } = this.#session;
    await amqp.subscribe(this.#queue, definition.maxPending, {
      deliver: (delivery, settle, setAside) => void this.#received(delivery, settle, setAside),
      failed: lost,
    });
  }

  async stopTaking(): Promise<void> {
    this.#stopping.abort();
    this.#waiting?.close();
  }

  async #received(delivery: Delivery, settle: (outcome: Outcome) => void, setAside: () => void): Promise<void> {
    if (this.#stopping.signal.aborted) return;
    this.#pending++;
    try {
      const outcome = await this.#call(delivery, () => settle("release"));
      if (outcome !== "waits") return settle(outcome);
      delivery.dropContent?.();
      setAside();
    } catch (error) {
      this.#session.failed((error as Error).message);
      settle("discard");
    } finally {
      this.#pending--;
    }
  }

  /** Rejects with the reason why the request is to be rejected. */
  async #call(delivery: Delivery, release: () => void): Promise<Outcome | "waits"> {
    const { definition, nats, content, answered, unanswered, blocked } = this.#session;
    const subject = toCallSubject(definition.subject, delivery.routingKey);
    const request = readAmqp(delivery);
    const hasReplyAddress = Boolean(request.properties.replyTo);
    if (subject === undefined) {
      unanswered({ hasReplyAddress });
      throw new Error("a routing key had a wildcard, a space or an empty word");
    }
    const hop = hopOf(request);
    if (hop > MAX_HOPS) {
      const reason = "the call circles between NATS and AMQP";
      await this.#answer(delivery, request, toErrorAnswer(Failure.loop, reason, hop));
      throw new Error(reason);
    }
    const answer = await nats.request(subject, content.requestToNats(request, hop), definition.timeoutMs);
    if (typeof answer === "string") unanswered({ hasReplyAddress });
    if (answer !== "no-responders") this.#waiting?.serviceFound(subject);
    if (answer === "timeout") throw new Error(`${subject} was not answered within ${definition.timeoutMs / 1000} s`);
    if (typeof answer !== "string") {
      await this.#answer(delivery, request, answer);
      answered();
      return "complete";
    }
    const reason =
      answer === "denied" ? `NATS does not permit a request on ${subject}` : `no NATS service answers ${subject}`;
    blocked(reason);
    // One client's routing key must not hold up the calls of the others.
    if (this.#waiting !== undefined) {
      if (answer === "denied") throw new Error(reason);
      if (this.#waiting.add(subject, release)) return "waits";
    }
    await sleep(RETRY_DELAY_MS, undefined, { signal: this.#stopping.signal }).catch(() => undefined);
    // The queue delivers it again, unless it has expired.
    return "release";
  }

  async #answer(delivery: Delivery, request: AmqpMessage, answer: NatsMessage): Promise<void> {
    const { amqp, content } = this.#session;
    const { replyTo = "" } = request.properties;
    if (replyTo === "") {
      amqp.recordDiscard({ kind: "queue", name: this.#queue }, delivery, "no_reply_to");
      return;
    }
    try {
      const properties = encodeProperties(content.answerToAmqp(answer, request));
      await amqp.send({ exchange: "", routingKey: replyTo, mandatory: false, properties, body: answer.body });
    } catch (error) {
      throw new Error(`an answer was not stored: ${(error as Error).message}`);
    }
  }
}
