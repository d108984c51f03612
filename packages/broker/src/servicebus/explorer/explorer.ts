// The operator's view of Service Bus, for the management API and the command line. It covers every namespace and checks no keys.
import { CodecError, type Message } from "@amqp/codec10";
import { ExplorerError, type QueueExplorer } from "../../message/explorer.ts";
import { pathOf, TRANSFER_SUFFIX, tokenOf } from "../entities/addresses.ts";
import { countsIn, type MessageCounts } from "../entities/counts.ts";
import { type EntityDescription, wholeProperties } from "../entities/description.ts";
import { Entities, missing, type Node } from "../entities/entities.ts";
import { type EntityRecord, EntityRecords } from "../entities/records.ts";
import { compileRule } from "../entities/rule.ts";
import { toStored } from "../message.ts";
import { ROOT, Store, type StoreOptions } from "../nats/store.ts";
import { RestError } from "../rest/errors.ts";
import { fromRest, type RestMessage } from "../rest/message.ts";
import { Messaging } from "../rest/messaging.ts";
import { EntityExplorer } from "./messages.ts";

/** An entity with all its properties and its message counts. `active` includes deferred messages. */
export interface ExploredEntity extends EntityDescription, MessageCounts {
  readonly transferDeadLetter: number;
}

/** A session that has messages or state. */
export interface ExploredSession {
  readonly id: string;
  readonly messages: number;
  /** A receiver holds the session. */
  readonly isLocked: boolean;
  readonly hasState: boolean;
}

/** The rules of a subscription that take a message. */
export interface SubscriptionMatch {
  readonly subscription: string;
  /** Empty if the subscription would not get the message. */
  readonly rules: readonly string[];
}

/** Paths in a key's own namespace start with its name: `run-1:orders`. Methods reject with an {@link ExplorerError}. */
export interface ServiceBusExplorer {
  entities(): Promise<readonly ExploredEntity[]>;
  /** An entity, and a topic's subscriptions after it. */
  entity(path: string): Promise<readonly ExploredEntity[]>;
  sessions(path: string): Promise<readonly ExploredSession[]>;
  /** The messages of an entity, or of `<entity>/$DeadLetterQueue`. */
  explore(path: string): Promise<QueueExplorer>;
  send(path: string, message: RestMessage): Promise<void>;
  /** Applies the rules of each subscription of a topic to a message, without sending it. */
  match(topic: string, message: RestMessage): Promise<readonly SubscriptionMatch[]>;
}

interface Parts {
  readonly entities: Entities;
  readonly records: EntityRecords;
  readonly store: Store;
}

export class Explorer implements ServiceBusExplorer {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async entities(): Promise<readonly ExploredEntity[]> {
    return this.#withCounts(this.#parts.records.all, await this.#parts.store.subjects(`${ROOT}.*.m.>`));
  }

  async entity(path: string): Promise<readonly ExploredEntity[]> {
    const { records, store } = this.#parts;
    await this.#find(path);
    const record = records.get(pathOf(path));
    if (record === undefined) throw new ExplorerError("not-found", missing(path));
    if (record.kind === "topic")
      return this.#withCounts([record, ...records.subscriptions(pathOf(path))], await store.subjects(`${ROOT}.*.m.>`));
    const filters = ["", "$dlq", TRANSFER_SUFFIX].map((suffix) => `${ROOT}.${tokenOf(pathOf(path))}${suffix}.m.>`);
    const subjects = await Promise.all(filters.map((filter) => store.subjects(filter)));
    return this.#withCounts([record], new Map(subjects.flatMap((each) => [...each])));
  }

  async sessions(path: string): Promise<readonly ExploredSession[]> {
    return (await (await this.#find(path)).sessions?.describe()) ?? [];
  }

  async explore(path: string): Promise<QueueExplorer> {
    return new EntityExplorer(this.#parts.entities, this.#parts.store, pathOf(path), await this.#find(path));
  }

  async send(path: string, message: RestMessage): Promise<void> {
    await this.#find(path);
    await new Messaging(this.#parts.entities, this.#parts.store, pathOf(path)).send([message]).catch(rethrow);
  }

  async match(topic: string, message: RestMessage): Promise<readonly SubscriptionMatch[]> {
    if ((await this.#find(topic)).queue !== undefined) throw new ExplorerError("invalid", `'${topic}' is not a topic`);
    const stored = encode(message);
    return this.#parts.records.subscriptions(pathOf(topic)).map(({ path, rules }) => ({
      subscription: path,
      rules: rules.filter((rule) => compileRule(rule).matches(stored)).map(({ name }) => name),
    }));
  }

  async #find(path: string): Promise<Node> {
    const node = pathOf(path) === "" ? undefined : await this.#parts.entities.read(pathOf(path));
    if (node === undefined) throw new ExplorerError("not-found", missing(path));
    return node;
  }

  #withCounts(records: readonly EntityRecord[], subjects: ReadonlyMap<string, number>): readonly ExploredEntity[] {
    const countsOf = countsIn(subjects);
    return records.map((record) => {
      const { kind, path, rules } = record;
      const token = tokenOf(pathOf(path));
      const transferDeadLetter = countsOf(token + TRANSFER_SUFFIX).active;
      return { kind, path, rules, properties: wholeProperties(record), ...countsOf(token), transferDeadLetter };
    });
  }
}

/** Opens the Service Bus stream for a short-lived program, which serves no clients and does no background work. */
export async function visitEntities<T>(
  options: StoreOptions,
  use: (explorer: ServiceBusExplorer) => Promise<T>,
): Promise<T> {
  const store = new Store({ ...options, visits: true });
  const records = new EntityRecords(store);
  const entities = new Entities(records, { store, log: options.log });
  records.changed = (path) => entities.update(path);
  try {
    await store.open();
    await records.open();
    return await use(new Explorer({ entities, records, store }));
  } finally {
    entities.close();
    await store.close();
  }
}

function encode(message: RestMessage): Message {
  try {
    return toStored(fromRest(message, Date.now()));
  } catch (error) {
    return rethrow(error);
  }
}

function rethrow(error: unknown): never {
  throw error instanceof RestError || error instanceof CodecError ? new ExplorerError("invalid", error.message) : error;
}
