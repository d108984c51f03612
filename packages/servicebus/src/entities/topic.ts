// A topic: each of its subscriptions is a queue that gets copies of the messages that its rules take. They are copied
// when a message is sent, all in one atomic write, so that what does not match is nowhere counted or seen.
import type { Message } from "@amqp/codec10";
import type { EntityOptions } from "../descriptions/description.ts";
import type { NewMessage } from "../nats/batches.ts";
import { marked } from "../nats/marks.ts";
import type { Store } from "../nats/store.ts";
import { EntityTarget, type Route, UNLIMITED_ROUTE } from "../queue/target.ts";
import type { MatchedRule } from "./subscription.ts";
import type { Subscriptions } from "./subscriptions.ts";

type Settings = { readonly options: EntityOptions };

export class Topic extends EntityTarget<Settings> {
  readonly #subscriptions: Subscriptions;

  constructor(name: string, token: string, settings: Settings, subscriptions: Subscriptions, store: Store) {
    super(name, token, settings, store);
    this.#subscriptions = subscriptions;
  }

  /** Plans the copies as a send does, and stores none. The function returns those of a subscription, by its path. */
  rehearse(message: Message): (path: string) => { rules: readonly MatchedRule[]; copies: readonly NewMessage[] } {
    const matches = this.#subscriptions.match(message);
    return (path) => {
      const subscription = this.#subscriptions.get(path);
      const rules = (subscription && matches.get(subscription)) ?? [];
      return { rules, copies: subscription?.copies(message, rules, UNLIMITED_ROUTE) ?? [] };
    };
  }

  copies(message: Message, route: Route = UNLIMITED_ROUTE): readonly NewMessage[] {
    const matches = [...this.#subscriptions.match(message)];
    if (matches.length === 0)
      route.onDropped?.(() => this.store.discarded(this.due, { reason: "unroutable", message }));
    const copies = matches.flatMap(([subscription, rules]) => subscription.copies(message, rules, route));
    return route.hops === 0 ? copies : marked(copies, this.duplicates?.idOf(message));
  }
}
