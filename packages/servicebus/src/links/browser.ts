// A JMS QueueBrowser: a link that peeks at a queue's active messages until the client drains or detaches it.

import type { Message } from "@amqp/codec10";
import type { OutcomeEvent, Sender } from "@amqp/engine10";
import type { StoredMessage } from "@amqp/jetstream";
import { type NodeConnection, type OutgoingLink, readFilters, toError, toSelects } from "@amqp/protocols/shared";
import { atMost } from "@amqp/util";
import { readMessage } from "../message.ts";
import type { Store } from "../nats/store.ts";
import { show } from "../operations/peek.ts";
import type { Queue } from "../queue/queue.ts";

const PAGE_MESSAGES = 100;
const POLL_INTERVAL_MS = 1_000;

export class Browser implements OutgoingLink {
  readonly #link: Sender;
  readonly #queue: Queue;
  readonly #store: Store;
  readonly #connection: NodeConnection;
  /** Called when the link's credit changes, or the link ends. */
  #changed: () => void = () => undefined;

  constructor(link: Sender, queue: Queue, store: Store, connection: NodeConnection) {
    this.#link = link;
    this.#queue = queue;
    this.#store = store;
    this.#connection = connection;
  }

  /** Answers the client's attach frame. */
  start(): void {
    const link = this.#link;
    const filters = readFilters(link.peer?.source?.filter, "queue");
    if ("condition" in filters) {
      link.refuse(filters);
      return;
    }
    link.context = this;
    link.accept();
    this.#run(toSelects(filters.selector ?? "")).catch((error: unknown) =>
      link.detach(toError(this.#connection.broke(error))),
    );
  }

  credited(): void {
    this.#changed();
  }

  outcome({ deliveries, state, settled }: OutcomeEvent): void {
    if (!settled) for (const delivery of deliveries) delivery.settle(state);
  }

  detached(): void {
    this.#changed();
  }

  async #run(selects: (message: Message) => boolean): Promise<void> {
    const link = this.#link;
    let from = 1;
    while (await this.#hasCredit()) {
      const { draining } = link;
      const page = await this.#store.browse(this.#queue.all, from, PAGE_MESSAGES);
      await this.#queue.records.listAmong(page.map(({ sequence }) => sequence));
      for (const stored of page) {
        from = stored.sequence + 1;
        const message = await this.#show(stored);
        if (message === undefined || !selects(message)) continue;
        if (!(await this.#hasCredit())) return;
        link.send(Buffer.from(`${stored.sequence}`), [message.octets]);
      }
      if (page.length > 0) continue;
      if (draining) link.drained();
      else if (!link.draining) await atMost(POLL_INTERVAL_MS, this.#change());
    }
  }

  /** Converts a stored message for the browser. Undefined for a message that no consumer would get. */
  async #show(stored: StoredMessage): Promise<Message | undefined> {
    const queue = this.#queue;
    if (queue.isExpired(readMessage(stored.payload), stored.time) || stored.subject.startsWith(queue.scheduled))
      return undefined;
    const record = await queue.records.readIfKnown(stored.sequence);
    if (record?.state === "deferred") return undefined;
    const octets = show(queue, stored, record, queue.timeToLiveAt(stored.time));
    return octets && readMessage(octets);
  }

  /** Waits for credit; false once the link has ended. */
  async #hasCredit(): Promise<boolean> {
    await this.#connection.ready();
    while (!this.#link.detached && this.#link.credit === 0) await this.#change();
    return !this.#link.detached;
  }

  #change(): Promise<void> {
    return new Promise((resolve) => {
      this.#changed = resolve;
    });
  }
}
