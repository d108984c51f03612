/**
 * Carries the requests of NATS applications to AMQP workers, and the answers back. A caller's reply subject stays in
 * this process's memory, so no AMQP client ever names a subject.
 */

import { randomUUID } from "node:crypto";
import { encodeProperties } from "@amqp/codec";
import type { Delivery } from "@amqp/core/ports";
import { type AmqpMessage, Failure, hopOf, MAX_HOPS, readAmqp, toErrorAnswer } from "./content.ts";
import type { NatsRequest } from "./nats.ts";
import type { CallSession, Calls } from "./session.ts";
import { isReplySubject, toRoutingKey } from "./subjects.ts";

interface Caller {
  readonly replySubject: string;
  readonly hop: number;
}

interface PendingCall extends Caller {
  readonly correlationId: string | undefined;
  /** Ends the call's timer and its direct reply address. */
  release(): void;
}

export class CallsToWorker implements Calls {
  readonly #session: CallSession;
  /** The pending calls, by a random id, which is the correlation id if answers come through a reply queue. */
  readonly #pending: Map<string, PendingCall> = new Map();
  #unsubscribe: (() => Promise<void>) | undefined;

  constructor(session: CallSession) {
    this.#session = session;
  }

  get pending(): number {
    return this.#pending.size;
  }

  async start(): Promise<void> {
    const { definition, amqp, nats, lost } = this.#session;
    const { replyQueue, maxPending, subject } = definition;
    if (replyQueue !== undefined) {
      const isPredeclared = definition.amqp.queueArguments === undefined;
      await amqp.ensureQueue(replyQueue, isPredeclared ? undefined : {});
      await amqp.subscribe(replyQueue, maxPending, {
        deliver: (delivery, settle) => {
          const answer = readAmqp(delivery);
          // A rejection records the answer that came too late.
          settle(this.#answer(answer.properties.correlationId ?? "", answer) ? "complete" : "discard");
        },
        failed: lost,
      });
    }
    this.#unsubscribe = await nats.serve(subject, (request) => this.#received(request));
  }

  async stopTaking(): Promise<void> {
    await this.#unsubscribe?.();
  }

  close(): void {
    for (const id of [...this.#pending.keys()]) this.#fail(id, Failure.unavailable, "the shovel has stopped");
  }

  #received(request: NatsRequest): void {
    const { definition, failed, unanswered } = this.#session;
    if (!isReplySubject(request.reply, definition.replyPrefix)) {
      unanswered({ hasReplyAddress: request.reply !== "" });
      failed("a request was dropped, because it had no reply subject below _INBOX or src-reply-prefix");
      return;
    }
    const caller = { replySubject: request.reply, hop: hopOf(request) };
    const routingKey =
      definition.amqp.queue ?? definition.amqp.key ?? toRoutingKey(definition.subject, request.subject);
    if (caller.hop > MAX_HOPS) this.#refuse(caller, Failure.loop, "the call circles between NATS and AMQP");
    else if (routingKey === undefined) this.#refuse(caller, Failure.badRequest, "the routing key exceeds 255 bytes");
    else if (this.#pending.size >= definition.maxPending)
      this.#refuse(caller, Failure.busy, `${definition.maxPending} calls are pending (src-prefetch-count)`);
    else void this.#call(request, caller, routingKey);
  }

  /** Each call has a reply address of its own, because MassTransit does not return the correlation id. */
  async #call(request: NatsRequest, caller: Caller, routingKey: string): Promise<void> {
    const { definition, amqp, content, blocked } = this.#session;
    const { replyQueue, timeoutMs } = definition;
    const id = randomUUID();
    const given = content.requestToAmqp(request, caller.hop);
    const answered = (delivery: Delivery): void => void this.#answer(id, readAmqp(delivery));
    const replies = replyQueue === undefined ? amqp.openReplies(answered) : { address: replyQueue, close: undefined };
    const expire = (): void => this.#fail(id, Failure.timeout, `no worker answered within ${timeoutMs / 1000} s`);
    const timer = setTimeout(expire, timeoutMs);
    const release = (): void => {
      clearTimeout(timer);
      replies.close?.();
    };
    this.#pending.set(id, { ...caller, correlationId: given.correlationId, release });
    try {
      const correlationId = replyQueue === undefined ? (given.correlationId ?? id) : id;
      const properties = encodeProperties({
        ...given,
        correlationId,
        replyTo: replies.address,
        expiration: `${timeoutMs}`,
      });
      const exchange = definition.amqp.exchange ?? "";
      await amqp.send({ exchange, routingKey, mandatory: true, properties, body: request.body });
    } catch (error) {
      const reason = `the request was not stored: ${(error as Error).message}`;
      blocked(reason);
      this.#fail(id, Failure.unavailable, reason);
    }
  }

  /** Returns whether the call was still pending. */
  #answer(id: string, answer: AmqpMessage): boolean {
    const { nats, content, answered } = this.#session;
    const call = this.#take(id);
    if (call === undefined) return false;
    try {
      nats.publish(call.replySubject, content.answerToNats(answer, call.correlationId, call.hop));
      answered();
    } catch (error) {
      this.#refuse(call, Failure.badAnswer, `NATS cannot carry the answer: ${(error as Error).message}`);
    }
    return true;
  }

  #fail(id: string, code: number, reason: string): void {
    const call = this.#take(id);
    if (call !== undefined) this.#refuse(call, code, reason);
  }

  #refuse({ replySubject, hop }: Caller, code: number, reason: string): void {
    this.#session.failed(reason);
    this.#session.unanswered({ hasReplyAddress: true });
    try {
      this.#session.nats.publish(replySubject, toErrorAnswer(code, reason, hop));
    } catch {
      // The connection is closed, which ends the session.
    }
  }

  #take(id: string): PendingCall | undefined {
    const call = this.#pending.get(id);
    this.#pending.delete(id);
    call?.release();
    return call;
  }
}
