// The entities that this gateway serves, by address. They follow their records: a new entity is served at once, a
// change applies to open links, and a deletion ends them.

import { ErrorCondition } from "@amqp/codec10";
import { natsNow } from "@amqp/jetstream/util";
import { toSelects } from "@amqp/protocols/shared";
import {
  pathOf,
  splitSubscription,
  TRANSFER_SUFFIX,
  tokenIn,
  tokenOf,
  withoutNamespace,
} from "../descriptions/addresses.ts";
import { type EntityOptions, readOptions, type Status } from "../descriptions/description.ts";
import { forwardsSessions, SESSIONS_NOT_FORWARDED } from "../descriptions/forwarding.ts";
import type { Store } from "../nats/store.ts";
import type { QueueContext } from "../queue/forwarding.ts";
import { Queue, type QueueSettings } from "../queue/queue.ts";
import { Sessions } from "../queue/sessions.ts";
import type { Target } from "../queue/target.ts";
import { Keepers } from "./keepers.ts";
import { EntityLinks } from "./links.ts";
import type { EntityRecord, EntityRecords } from "./records.ts";
import { Subscription } from "./subscription.ts";
import { Subscriptions } from "./subscriptions.ts";
import { timeToLiveIn } from "./time-to-live.ts";
import { Topic } from "./topic.ts";

/** The queue, topic, subscription or dead-letter queue at an address. */
export interface Node {
  /** The entity's settings. A dead-letter queue has the settings of its queue. */
  readonly settings: { readonly options: EntityOptions };
  readonly links: EntityLinks;
  /** Where clients send; undefined for a subscription and a dead-letter queue. */
  readonly target?: Target;
  /** Where clients receive; undefined for a topic. */
  readonly queue?: Queue;
  /** Undefined where messages are received one by one. */
  readonly sessions?: Sessions;
  /** Undefined where it is no subscription. */
  readonly subscription?: string;
}

/** An entity with all that is found below it. */
interface Entity {
  record: EntityRecord;
  readonly settings: { options: EntityOptions };
  readonly links: EntityLinks;
  readonly nodes: ReadonlyMap<string, Node>;
  readonly subscription?: Subscription;
  readonly queue?: Queue;
}

/** Longer than any valid path, and short enough for a NATS request. */
const MAX_PATH_CHARS = 512;
/** How long a temporary entity outlives a gateway that has died or lost NATS. */
const UNKEPT_LIMIT_MS = 50_000;
const DEAD_LETTERS = "$DeadLetterQueue";
const TRANSFER_DEAD_LETTERS = "$Transfer/$DeadLetterQueue";
export const DISABLED = "com.microsoft:entity-disabled";

export class Entities {
  readonly keepers: Keepers = new Keepers();
  readonly #records: EntityRecords;
  readonly #context: QueueContext;
  readonly #entities: Map<string, Entity> = new Map<string, Entity>();
  readonly #nodes: Map<string, Node> = new Map<string, Node>();
  /** Subscriptions by topic. A subscription's record may arrive before its topic's. */
  readonly #subscriptions: Map<string, Subscriptions> = new Map<string, Subscriptions>();
  /** Entities by their subject tokens, without their dead-letter queues. */
  readonly #byToken: Map<string, Node | undefined> = new Map();
  /** Rises with each change of an entity. */
  version: number = 0;
  /** Rises when stored messages may expire earlier than before. */
  expiryVersion: number = 0;
  /** False while the records are loaded at the start. */
  #isForwarding: boolean = false;
  #isClosed: boolean = false;

  constructor(records: EntityRecords, store: Store) {
    this.#records = records;
    this.#context = { store, find: (path) => this.#findEnabled(path) };
  }

  #findEnabled(path: string): Target | undefined {
    const node = this.find(path);
    return node !== undefined && allows(node.settings.options.status, "Send") ? node.target : undefined;
  }

  /** @param path in lower case */
  find(path: string): Node | undefined {
    return this.#nodes.get(path);
  }

  /** Like {@link find}, but also finds an entity that another gateway has just created. */
  async read(path: string): Promise<Node | undefined> {
    if (!this.#nodes.has(path) && path.length <= MAX_PATH_CHARS) await this.#records.read(path.replace(/\/\$.*$/s, ""));
    return this.find(path);
  }

  /** Whether any entity's path continues this one. */
  hasBelow(path: string): boolean {
    const prefix = `${path}/`;
    for (const each of this.#entities.keys()) if (each.startsWith(prefix)) return true;
    return false;
  }

  findByToken(token: string): Node | undefined {
    return this.#byToken.get(token);
  }

  /** Whether the subject belongs to an entity or one of its dead-letter queues. */
  serves(subject: string): boolean {
    const token = tokenIn(this.#context.store.root, subject);
    // A subscription may be called "dlq".
    return this.#byToken.has(token) || this.#byToken.has(token.replace(/\$dlq(\$transfer)?$/, ""));
  }

  /**
   * Forwards the stored messages of all entities that forward, and from now on whenever their target returns or grows.
   */
  async startForwarding(): Promise<void> {
    this.#isForwarding = true;
    for (const queue of this.queues) {
      if (!queue.isForwarding || this.#isClosed) continue;
      // Maintenance repeats a pass that has failed.
      queue.runInBackground(queue.forwarding.forwardAll());
      await queue.forwarding.settled;
    }
  }

  #resumeForwardingTo(path: string): void {
    for (const { queue } of this.#entities.values()) {
      if (queue?.options.forwardTo === path) queue.runInBackground(queue.forwarding.forwardAll());
      if (queue?.options.forwardDeadLettersTo === path && queue.deadLetters !== undefined)
        queue.runInBackground(queue.deadLetters.forwarding.forwardAll());
    }
  }

  /** The target of the due messages on this subject. */
  findDue(subject: string): Target | undefined {
    const node = this.findByToken(tokenIn(this.#context.store.root, subject));
    return node?.sessions ?? node?.queue ?? node?.target;
  }

  /** All that keep messages, dead-letter queues included. */
  get queues(): readonly Queue[] {
    return [...this.#nodes.values()].flatMap(({ queue }) => queue ?? []);
  }

  /** Applies the current record of this path. */
  update(path: string): void {
    this.version++;
    const record = this.#records.get(path);
    const present = this.#entities.get(path);
    const roomBefore = this.#findEnabled(path)?.options.maxBytes ?? 0;
    if (present === undefined) {
      if (record !== undefined) this.#add(path, record);
    } else if (record === undefined) this.#remove(path, present);
    else if (isOther(present.record, record)) {
      this.#remove(path, present);
      this.#add(path, record);
    } else if (present.record !== record) this.#change(present, record);
    // Their messages live no longer than their topic says.
    if (record?.kind === "topic") for (const each of this.#records.subscriptions(path)) this.#limit(each);
    const hasMoreRoom = (this.#findEnabled(path)?.options.maxBytes ?? 0) > roomBefore;
    if (this.#isForwarding && hasMoreRoom) this.#resumeForwardingTo(path);
  }

  /** When the entity was last used on this gateway, a topic also through its subscriptions; undefined for never. */
  usedAt(path: string, now: number): number | undefined {
    if (this.#records.get(path)?.isTemporary === true) return this.keepers.has(path) ? now : undefined;
    const used = this.#linksOf(path).flatMap((links) => links.usedAt(now) ?? []);
    return used.length === 0 ? undefined : Math.max(...used);
  }

  /** Like {@link usedAt}, but a link without traffic does not count; 0 for never. */
  accessedAt(path: string): number {
    return Math.max(0, ...this.#linksOf(path).map((links) => links.accessedAt));
  }

  /** Returns the links of an entity and of its subscriptions, after telling them of forwarded messages. */
  #linksOf(path: string): readonly EntityLinks[] {
    return [path, ...(this.#subscriptions.get(path)?.keys() ?? [])].flatMap((each) => {
      const { links, queue } = this.#entities.get(each) ?? {};
      const forwardedAt = queue?.takeForwardedAt();
      if (forwardedAt !== undefined) links?.touch(forwardedAt);
      return links ?? [];
    });
  }

  /** The idle limit in milliseconds of each entity that is deleted when idle. */
  idleLimits(): ReadonlyMap<string, number> {
    const limits = new Map<string, number>();
    for (const [path, { settings, queue, record }] of this.#entities) {
      const idleLimit = record.isTemporary === true ? UNKEPT_LIMIT_MS : settings.options.idleLimit;
      if (idleLimit === Number.POSITIVE_INFINITY) continue;
      const below = [...(this.#subscriptions.get(path)?.keys() ?? [])].map((each) => this.#entities.get(each)?.queue);
      if (![queue, ...below].some((each) => each?.isForwarding === true)) limits.set(path, idleLimit);
    }
    return limits;
  }

  close(): void {
    this.#isClosed = true;
    this.#nodes.forEach(close);
  }

  #add(path: string, record: EntityRecord): void {
    const entity = record.kind === "topic" ? this.#toTopic(path, record) : this.#toQueue(path, record);
    this.#entities.set(path, entity);
    this.#byToken.set(tokenOf(path), entity.nodes.get(path));
    // An entity that returns to the file has kept its messages.
    if (record.file !== undefined) this.expiryVersion++;
    for (const [name, node] of entity.nodes) this.#nodes.set(name, node);
    const [topic] = splitSubscription(path) ?? [];
    if (topic !== undefined && entity.subscription !== undefined) this.#of(topic).set(path, entity.subscription);
    if (topic !== undefined) return;
    this.#context.store.admission.entities.set(tokenOf(path), {
      name: withoutNamespace(record.path),
      maxBytes: () => entity.settings.options.maxBytes,
      token: tokenOf(path),
    });
  }

  #remove(path: string, entity: Entity): void {
    this.#entities.delete(path);
    this.#byToken.delete(tokenOf(path));
    this.#context.store.admission.entities.delete(tokenOf(path));
    const [topic] = splitSubscription(path) ?? [];
    if (topic !== undefined) {
      this.#of(topic).delete(path);
      // The topic keeps the use through its subscription.
      const usedAt = entity.links.usedAt(performance.now());
      if (usedAt !== undefined) this.#entities.get(topic)?.links.touch(usedAt);
    }
    for (const name of entity.nodes.keys()) this.#nodes.delete(name);
    entity.links.end(ErrorCondition.NOT_FOUND, missing(entity.record.path));
    entity.nodes.forEach(close);
  }

  #change(entity: Entity, record: EntityRecord): void {
    entity.record = record;
    if (entity.subscription !== undefined) {
      entity.subscription.rules = record.rules;
      const path = pathOf(record.path);
      this.#of(splitSubscription(path)?.[0] ?? "").set(path, entity.subscription);
    }
    const { queue, settings, links } = entity;
    const before = settings.options;
    if (queue === undefined) settings.options = readOptions(record);
    else queue.change(this.#settingsOf(record));
    if (settings.options.timeToLive < before.timeToLive) this.expiryVersion++;
    for (const [right, does] of [
      ["Send", "sent"],
      ["Listen", "received"],
    ] as const) {
      if (allows(before.status, right) && !allows(settings.options.status, right)) {
        links.end(DISABLED, `'${withoutNamespace(record.path)}' is disabled: nothing can be ${does}`, right);
      }
    }
    if (queue?.isForwarding === true) {
      links.end(ErrorCondition.NOT_ALLOWED, `'${withoutNamespace(record.path)}' forwards its messages now`, "Listen");
    }
  }

  #limit({ path }: EntityRecord): void {
    const entity = this.#entities.get(pathOf(path));
    entity?.queue?.change(this.#settingsOf(entity.record));
  }

  #toQueue(path: string, record: EntityRecord): Entity {
    const { kind } = record;
    const name = withoutNamespace(record.path);
    if (forwardsSessions(record)) this.#context.store.log.warn({ entity: name }, SESSIONS_NOT_FORWARDED);
    const settings = this.#settingsOf(record);
    const token = tokenOf(path);
    const links = new EntityLinks();
    const deadLetters = new Queue(`${name}/${DEAD_LETTERS}`, `${token}$dlq`, settings, undefined, this.#context);
    const queue = new Queue(name, token, settings, deadLetters, this.#context);
    const transfer = new Queue(
      `${name}/${TRANSFER_DEAD_LETTERS}`,
      token + TRANSFER_SUFFIX,
      settings,
      undefined,
      this.#context,
    );
    queue.transferDeadLetters = transfer;
    const sessions = settings.options.requiresSession ? new Sessions(queue, token, this.#context) : undefined;
    const target = sessions ?? queue;
    const common = { settings, links };
    const isSubscription = kind === "subscription";
    const own: Node = {
      ...common,
      queue,
      ...(sessions !== undefined && { sessions }),
      // Nobody sends to a subscription itself.
      ...(isSubscription ? { subscription: path } : { target }),
    };
    const nodes = new Map([
      [path, own],
      [`${path}/${DEAD_LETTERS.toLowerCase()}`, { ...common, queue: deadLetters }],
      [`${path}/${TRANSFER_DEAD_LETTERS.toLowerCase()}`, { ...common, queue: transfer }],
    ]);
    if (!isSubscription) return { ...common, record, queue, nodes };
    const selector = record.jms?.subscription.selector;
    const subscription = new Subscription(
      queue,
      target,
      this.#context.store,
      selector ? toSelects(selector) : undefined,
    );
    subscription.rules = record.rules;
    return { ...common, record, queue, nodes, subscription };
  }

  #toTopic(path: string, record: EntityRecord): Entity {
    const settings = { options: readOptions(record) };
    const { store } = this.#context;
    const target = new Topic(withoutNamespace(record.path), tokenOf(path), settings, this.#of(path), store);
    const links = new EntityLinks();
    return { record, settings, links, nodes: new Map([[path, { settings, links, target }]]) };
  }

  #of(topic: string): Subscriptions {
    return this.#subscriptions.getOrInsertComputed(topic, () => new Subscriptions());
  }

  #settingsOf(record: EntityRecord): QueueSettings {
    const options = readOptions(record);
    const { longerLocks } = record;
    const longestLock =
      longerLocks !== undefined && longerLocks.until > natsNow() ? longerLocks.duration : options.lockDuration;
    const topic = this.#records.get(splitSubscription(pathOf(record.path))?.[0] ?? "");
    const own = timeToLiveIn(record);
    if (topic === undefined) return { options, longestLock, timeToLiveAt: own };
    const ofTopic = timeToLiveIn(topic);
    return {
      options: { ...options, timeToLive: Math.min(options.timeToLive, readOptions(topic).timeToLive) },
      longestLock,
      timeToLiveAt: (time) => Math.min(own(time), ofTopic(time)),
    };
  }
}

function close({ queue, sessions }: Node): void {
  sessions?.close();
  queue?.close();
}

/** Whether clients may do that with an entity of that status. */
export function allows(status: Status, right: "Send" | "Listen"): boolean {
  return status === "Active" || status === (right === "Send" ? "ReceiveDisabled" : "SendDisabled");
}

/** @param path as its clients write it */
export function disabled(path: string, status: Status): string {
  return `'${path}' is disabled: its status is ${status}`;
}

/** Microsoft's clients know the error by these words. */
export function missing(path: string): string {
  return `The messaging entity '${withoutNamespace(path)}' could not be found.`;
}

/** Whether a change affects where messages are stored, so that the served entity must be replaced. */
function isOther(before: EntityRecord, after: EntityRecord): boolean {
  if (before.kind !== after.kind || before.jms?.subscription.selector !== after.jms?.subscription.selector) return true;
  const one = readOptions(before);
  const other = readOptions(after);
  return (
    one.requiresSession !== other.requiresSession ||
    (one.duplicateWindow === undefined) !== (other.duplicateWindow === undefined)
  );
}
