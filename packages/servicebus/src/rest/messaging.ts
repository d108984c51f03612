// Azure's REST messaging on one entity, without its HTTP. A lock lives on the gateway that delivered the message, and
// the client's next request may reach another gateway, which then relays it.

import { CodecError, Message } from "@amqp/codec10";
import { isUnanswered } from "@amqp/core/ports";
import { Code, type Delivery, Fetch, JetStreamError, tooLarge } from "@amqp/jetstream/internal";
import { natsNow } from "@amqp/jetstream/util";
import { withoutNamespace } from "../descriptions/addresses.ts";
import { allows, disabled, type Entities, missing, type Node } from "../entities/entities.ts";
import { applyTo, findOrRelay } from "../lock-requests.ts";
import type { LockAction } from "../nats/announcements.ts";
import { QuotaError } from "../nats/quota.ts";
import type { Store } from "../nats/store.ts";
import type { Taken } from "../queue/held-message.ts";
import { LOCK_LOST_TEXT } from "../queue/locks.ts";
import type { Queue } from "../queue/queue.ts";
import { accept, routeSent, storeSent } from "../sending.ts";
import { RestError } from "./errors.ts";
import { fromRest, type RestMessage, toRest } from "./message.ts";

/** Whether a send has stored any copy. If not, no subscription has matched, or duplicate detection knew its id. */
export type SendResult = "stored" | "unmatched" | "duplicate";

/**
 * The REST messaging of one Azure Service Bus entity. The caller checks rights. Methods reject with a
 * {@link RestError}.
 */
export class RestMessaging {
  readonly #entities: Entities;
  readonly #store: Store;
  readonly #path: string;
  readonly #signal: AbortSignal | undefined;

  /** @param path in lower case, with its namespace */
  constructor(entities: Entities, store: Store, path: string, signal?: AbortSignal) {
    this.#signal = signal;
    this.#entities = entities;
    this.#store = store;
    this.#path = path;
  }

  /** The limit for a message or batch in any entity, in bytes. */
  get maxMessageSize(): number {
    return this.#store.maxMessageSize;
  }

  /** Resolves when the messages are stored. */
  async send(messages: readonly RestMessage[]): Promise<SendResult> {
    const { target } = await this.#find("Send");
    if (target === undefined) throw new RestError(400, "Messages can be sent only to a queue or topic.");
    try {
      const encoded = messages.map((message) => fromRest(message, natsNow()));
      const size = encoded.reduce((sum, { length }) => sum + length, 0);
      if (size > target.maxMessageSize) throw tooLarge(size, target.maxMessageSize);
      const sent = accept(target, encoded, this.#store);
      if ("condition" in sent) throw new RestError(400, sent.description);
      const copies = sent.flatMap((each) => routeSent(this.#store, each));
      const last = await storeSent(this.#store, copies, this.#signal);
      return copies.length === 0 ? "unmatched" : last === 0 ? "duplicate" : "stored";
    } catch (error) {
      if (error instanceof CodecError) throw new RestError(400, `The message is malformed: ${error.message}`);
      if (error instanceof JetStreamError && error.code === Code.tooLarge) throw new RestError(413, error.message);
      throw error instanceof QuotaError ? new RestError(403, error.message) : error;
    }
  }

  /**
   * Locks or deletes the next message; undefined after the timeout, or when the client has left. `onLocked` gets the
   * test of whether the lock's job still runs.
   */
  async receive(
    mode: "lock" | "delete",
    timeoutMs: number,
    left: AbortSignal,
    onLocked?: (isRunning: () => boolean) => void,
  ): Promise<RestMessage | undefined> {
    const deadline = performance.now() + timeoutMs;
    for (let waitMs = 0; !left.aborted; waitMs = Math.max(0, deadline - performance.now())) {
      const queue = await this.#openQueue();
      const taken = await takeNext(queue, waitMs, left);
      if (taken === "empty" && performance.now() >= deadline) break;
      if (taken === "empty" || taken === undefined) continue;
      const message = toRest(new Message(Buffer.concat(taken.octets)), { isLocked: mode === "lock" });
      const { held } = taken;
      if (mode === "lock") onLocked?.(() => held.isJob);
      if (left.aborted) queue.settlement.release(held);
      else if (mode === "lock" || (await queue.settlement.complete(held))) return message;
    }
    return undefined;
  }

  async settle(action: LockAction, token: string): Promise<void> {
    const node = await this.#find(undefined);
    const request = { path: this.#path, action, token };
    const found = await findOrRelay(this.#store, node, request).catch((error: unknown) => {
      throw isUnanswered(error)
        ? new RestError(503, "The gateway that may hold the lock did not answer: try again.")
        : error;
    });
    const isDone = typeof found === "boolean" ? found : await applyTo(found, request);
    if (!isDone) throw new RestError(404, LOCK_LOST_TEXT);
  }

  async #openQueue(): Promise<Queue> {
    const { queue, sessions } = await this.#find("Listen");
    if (queue === undefined) throw new RestError(400, "This is a topic: receive from one of its subscriptions.");
    if (queue.isForwarding)
      throw new RestError(400, "This entity forwards its messages: receive them from its ForwardTo target.");
    if (sessions !== undefined) throw new RestError(400, "This entity requires sessions: receive over AMQP.");
    await queue.open();
    return queue;
  }

  async #find(right: "Send" | "Listen" | undefined): Promise<Node> {
    if (right !== undefined) await this.#store.catchUp();
    const node = await this.#entities.read(this.#path);
    if (node === undefined) throw new RestError(410, missing(this.#path));
    const { status } = node.settings.options;
    if (right !== undefined && !allows(status, right))
      throw new RestError(403, disabled(withoutNamespace(this.#path), status));
    node.links.touch();
    return node;
  }
}

/** One pull. Undefined if it has to be repeated, as after a message that has expired. */
async function takeNext(queue: Queue, waitMs: number, left: AbortSignal): Promise<Taken | "empty" | undefined> {
  if (!queue.isReachable) throw new Error("NATS is disconnected");
  const fetch = new Fetch<Delivery>(
    (sink) => queue.pull(sink),
    (stray) => queue.settlement.requeue(stray),
  );
  const stop = (): void => fetch.ended(1, "expired");
  const timer = waitMs > 0 ? setTimeout(stop, waitMs) : undefined;
  left.addEventListener("abort", stop);
  try {
    const {
      messages: [message],
      reason,
    } = await fetch.request(1, waitMs > 0);
    if (message !== undefined) return await queue.take(message);
    if (reason === "lost") throw new Error("JetStream did not answer a pull");
    if (reason !== "gone") return "empty";
    queue.consumerGone();
    return undefined;
  } finally {
    clearTimeout(timer);
    left.removeEventListener("abort", stop);
    await fetch.close();
  }
}
