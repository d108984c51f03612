// A topic: each of its subscriptions is a queue that gets copies of the messages that its rules take. They are copied
// when a message is sent, all in one atomic write, so that what does not match is nowhere counted or seen.
import type { Message } from "@amqp/codec10";
import type { EntityOptions } from "../descriptions/description.ts";
import type { NewMessage } from "../nats/batches.ts";
import { marked } from "../nats/marks.ts";
import type { Store } from "../nats/store.ts";
import { Duplicates } from "../queue/duplicates.ts";
import { type Route, type Target, UNLIMITED_ROUTE } from "../queue/target.ts";
import type { Subscriptions } from "./subscriptions.ts";

export class Topic implements Target {
  readonly name: string;
  readonly subject: string;
  readonly duplicates: Duplicates | undefined;
  readonly #settings: { readonly options: EntityOptions };
  readonly #subscriptions: Subscriptions;
  readonly #store: Store;

  /** The options in `settings` may be replaced at any time. */
  constructor(
    name: string,
    token: string,
    settings: { readonly options: EntityOptions },
    subscriptions: Subscriptions,
    store: Store,
  ) {
    this.name = name;
    this.subject = `${store.root}.${token}`;
    const detects = settings.options.duplicateWindow !== undefined;
    this.duplicates = detects ? new Duplicates(`${this.subject}.d`, settings) : undefined;
    this.#settings = settings;
    this.#subscriptions = subscriptions;
    this.#store = store;
  }

  get options(): EntityOptions {
    return this.#settings.options;
  }

  get maxMessageSize(): number {
    return Math.min(this.#store.maxMessageSize, this.options.maxMessageSize);
  }

  get scheduled(): string {
    return `${this.subject}.m.scheduled`;
  }

  get due(): string {
    return `${this.subject}.m.due`;
  }

  copies(message: Message, route: Route = UNLIMITED_ROUTE): readonly NewMessage[] {
    const matches = [...this.#subscriptions.match(message)];
    if (matches.length === 0)
      route.onDropped?.(() => this.#store.discarded(this.due, { reason: "unroutable", message }));
    const copies = matches.flatMap(([subscription, rules]) => subscription.copies(message, rules, route));
    return route.hops === 0 ? copies : marked(copies, this.duplicates?.idOf(message));
  }

  refuses(): undefined {}
}
