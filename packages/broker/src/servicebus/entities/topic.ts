// A topic: each of its subscriptions is a queue that gets copies of the messages that its rules take. They are copied when a
// message is sent, all in one atomic batch, so that what does not match is nowhere counted or seen.
import type { Message } from "@amqp/codec10";
import type { NewMessage } from "../nats/batches.ts";
import { marked } from "../nats/marks.ts";
import type { Duplicates } from "../queue/duplicates.ts";
import type { Subscriptions } from "./subscriptions.ts";
import type { Target } from "./target.ts";

export class Topic implements Target {
  readonly name: string;
  readonly subject: string;
  readonly duplicates: Duplicates | undefined;
  readonly #subscriptions: Subscriptions;
  readonly #limit: () => number;

  /** @param limit octets of the largest message, which may change */
  constructor(
    name: string,
    subject: string,
    duplicates: Duplicates | undefined,
    subscriptions: Subscriptions,
    limit: () => number,
  ) {
    this.name = name;
    this.subject = subject;
    this.duplicates = duplicates;
    this.#subscriptions = subscriptions;
    this.#limit = limit;
  }

  get maxMessageSize(): number {
    return this.#limit();
  }

  get scheduled(): string {
    return `${this.subject}.m.scheduled`;
  }

  get due(): string {
    return `${this.subject}.m.due`;
  }

  copies(message: Message, hops = 0): readonly NewMessage[] {
    const copies = [...this.#subscriptions.match(message)].flatMap(([subscription, rules]) =>
      subscription.copies(message, rules, hops),
    );
    return hops === 0 ? copies : marked(copies, this.duplicates?.idOf(message));
  }

  refuses(): undefined {}
}
