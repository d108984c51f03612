// The port by which entities are administered while the gateway runs: what Azure's administration API does, without its
// HTTP and XML. All gateways see a change at once, and links that are open follow it.

import { REQUESTED } from "@amqp/core/ports";
import { Code, JetStreamError } from "@amqp/jetstream";
import { natsNow } from "@amqp/jetstream/util";
import { SelectorError } from "@amqp/selector";
import { atMost, within } from "@amqp/util";
import { appliesTo, lacksRight } from "./auth/sas.ts";
import { inNamespace, namespaceOf, pathOf, tokenOf, withoutNamespace } from "./descriptions/addresses.ts";
import type { AuthorizationRule, Right } from "./descriptions/authorization-rules.ts";
import {
  checkPath,
  type EntityDescription,
  type EntityKind,
  IMMUTABLE_PROPERTIES,
  type Properties,
  readOptions,
  wholeProperties,
} from "./descriptions/description.ts";
import { DescriptionError, TooManyEntities } from "./descriptions/description-error.ts";
import { checkForwarding } from "./descriptions/forwarding.ts";
import { checkRule, DEFAULT_RULE, type RuleDescription } from "./descriptions/rule.ts";
import { checkTierCount } from "./descriptions/tier.ts";
import { checkEntity, toKilobytes } from "./entities/checks.ts";
import { counterOf, type MessageCounts } from "./entities/counts.ts";
import { deleteEntity, empty, finishDeletion, tokensOf } from "./entities/deletion.ts";
import type { EntityRecord } from "./entities/records.ts";
import { SubscriptionRules } from "./entities/subscription-rules.ts";
import { longerLivesAfter } from "./entities/time-to-live.ts";
import { ServiceBusExplorer } from "./explorer/explorer.ts";
import type { Shared } from "./links/connection.ts";
import { toLatest } from "./nats/batches.ts";
import { RestMessaging } from "./rest/messaging.ts";

/**
 * The cause of a failure. In order: HTTP 404, 409, 400, 409 for a concurrent change, and 403 for an oversized entity.
 */
export type AdministrationFailure = "not-found" | "already-exists" | "invalid" | "conflict" | "quota-exceeded";

/** Its message is a sentence for the client. */
export class AdministrationError extends Error {
  override readonly name: string = "AdministrationError";
  readonly failure: AdministrationFailure;

  constructor(failure: AdministrationFailure, message: string) {
    super(message);
    this.failure = failure;
  }
}

/** Part of a list: how many to leave out, and how many to return. */
export interface Page {
  readonly skip?: number;
  readonly top?: number;
}

/** A queue, topic or subscription of Azure Service Bus, as its administration shows it. */
export interface AdministeredEntity extends Omit<EntityDescription, "rules"> {
  /** The properties under Azure's names, as they were sent, with defaults for those that were left out. */
  readonly properties: Properties;
  readonly authorizationRules?: readonly AuthorizationRule[];
  /** Milliseconds since the epoch. */
  readonly createdAt: number;
  readonly updatedAt: number;
}

/** An entity's message counts, size and last use. */
export interface RuntimeCounts extends MessageCounts {
  /** Messages on their way to another entity: there are none, since they are forwarded when they are sent. */
  readonly transfer: number;
  readonly transferDeadLetter: number;
  /** The bytes of all these, with those of a topic's subscriptions, to within 5 %. */
  readonly size: number;
  /** When it was used last, since the gateways have started; milliseconds since the epoch, 0 for never. */
  readonly accessedAt: number;
  /** The number of a topic's subscriptions. */
  readonly subscriptions: number;
  /** The rules of all subscriptions of a topic. */
  readonly sqlFilters?: number;
  readonly correlationFilters?: number;
}

type NamedEntity = Pick<AdministeredEntity, "kind" | "path">;

/** A write is retried when someone else changes the same entity. */
const MAX_WRITE_ATTEMPTS = 100;
/** An update is answered after this time, although stored messages are still being forwarded. */
const FORWARD_TIMEOUT_MS = 10_000;
/** A probe fails if JetStream has not stored its message by then. */
const PROBE_TIMEOUT_MS = 2_000;

/** Paths and names are the same in whichever case. Every method may reject with an {@link AdministrationError}. */
export class ServiceBusAdministration {
  readonly #shared: Shared;
  readonly #namespace: string;
  /** Created by {@link of}: tokens of other namespaces are refused. */
  readonly #isBound: boolean;
  readonly #signal: AbortSignal | undefined;

  constructor(shared: Shared, namespace?: string, signal?: AbortSignal) {
    this.#signal = signal;
    this.#namespace = namespace ?? "";
    this.#shared = shared.of(this.#namespace);
    this.#isBound = namespace !== undefined;
  }

  /** The namespace's name: that of its key, or the one in the entity file. */
  get name(): string | undefined {
    return this.#namespace || this.#shared.name;
  }

  /**
   * Returns the administration for the namespace that the key of a token has. The key of a single entity is found by
   * `path`.
   */
  async of(token: string, remote: string, path = ""): Promise<ServiceBusAdministration> {
    const authorization = await this.#shared.authorize(withoutScheme(token), remote, path);
    return new ServiceBusAdministration(
      this.#shared,
      typeof authorization === "string" ? this.#namespace : authorization.namespace,
      this.#signal,
    );
  }

  /**
   * Returns this administration for one client: a change that has written nothing when the signal aborts is discarded.
   */
  until(signal: AbortSignal): ServiceBusAdministration {
    return new ServiceBusAdministration(this.#shared, this.#isBound ? this.#namespace : undefined, signal);
  }

  /** Browses and moves messages in every namespace, for operators. */
  get explorer(): ServiceBusExplorer {
    return new ServiceBusExplorer(this.#shared, this.#signal);
  }

  /** Sends and receives the messages of an entity. */
  messaging(path: string): RestMessaging {
    return new RestMessaging(this.#shared.entities, this.#shared.store, this.#pathOf(path), this.#signal);
  }

  /** The namespaced path of an entity, from the path that its clients use. */
  #pathOf(path: string): string {
    const own = pathOf(path);
    if (own !== withoutNamespace(own)) throw missing(path); // another one's
    return inNamespace(this.#namespace, own);
  }

  get #records(): readonly EntityRecord[] {
    return this.#shared.records.all.filter(({ path }) => namespaceOf(pathOf(path)) === this.#namespace);
  }

  /** The entities are sorted by name. */
  async list(kind: "queue" | "topic", page: Page = {}): Promise<readonly AdministeredEntity[]> {
    await this.#shared.store.catchUp();
    return pageOf(
      this.#records.filter((each) => each.kind === kind),
      page,
    ).map((record) => this.#toAdministered(record));
  }

  async subscriptions(topic: string, page: Page = {}): Promise<readonly AdministeredEntity[]> {
    await this.#requireTopic(topic);
    await this.#shared.store.catchUp();
    const subscriptions = pageOf(this.#shared.records.subscriptions(this.#pathOf(topic)), page);
    return subscriptions.map((record) => this.#toAdministered(record));
  }

  /** A queue, a topic or a subscription; undefined where there is none. */
  async get(path: string): Promise<AdministeredEntity | undefined> {
    const record = await this.#shared.records.read(this.#pathOf(path));
    return record === undefined || record.isEnding === true ? undefined : this.#toAdministered(record);
  }

  async counts(path: string): Promise<RuntimeCounts> {
    const entity = { path, kind: (await this.#find(path)).kind };
    return await (await this.#counterFor([entity]))(entity);
  }

  /** Counts the entities of a list together. One that was deleted since is empty. */
  async countAll(entities: readonly AdministeredEntity[]): Promise<ReadonlyMap<AdministeredEntity, RuntimeCounts>> {
    const count = await this.#counterFor(entities);
    return new Map(await Promise.all(entities.map(async (entity) => [entity, await count(entity)] as const)));
  }

  /** Returns a function that counts one of these entities. Its calls share their requests. */
  async #counterFor({ length }: readonly NamedEntity[]): Promise<(entity: NamedEntity) => Promise<RuntimeCounts>> {
    const { store, records, entities } = this.#shared;
    const count = await counterOf(store, length);
    let measuring: ReturnType<typeof store.admission.sizes> | undefined;
    return async ({ kind, path: written }) => {
      const path = this.#pathOf(written);
      const counts = await count({ kind, path });
      const mayHaveBytes = kind === "topic" || Object.values(counts).some((each) => each > 0);
      if (mayHaveBytes) measuring ??= store.admission.sizes();
      const size = mayHaveBytes ? ((await measuring)?.of(tokenOf(path)) ?? 0) : 0;
      const accessedAt = Math.max(entities.accessedAt(path), (await store.announcements?.accessedAt(path)) ?? 0);
      const subscriptions = kind === "topic" ? records.subscriptions(path) : [];
      const rules = subscriptions.flatMap((each) => each.rules);
      const correlationFilters = rules.filter(({ filter }) => typeof filter !== "string").length;
      return {
        ...counts,
        transfer: 0,
        size,
        accessedAt,
        subscriptions: subscriptions.length,
        ...(kind === "topic" && { sqlFilters: rules.length - correlationFilters, correlationFilters }),
      };
    };
  }

  /** @param rule the only one that a subscription is to begin with, in place of one that takes all messages */
  async create(
    kind: EntityKind,
    path: string,
    properties: Properties,
    rule?: RuleDescription,
    authorizationRules?: readonly AuthorizationRule[],
  ): Promise<AdministeredEntity> {
    const { records, store, exchanges } = this.#shared;
    const now = natsNow();
    const rules = kind === "subscription" ? [rule ?? { ...DEFAULT_RULE, createdAt: now }] : [];
    const written = trimmed(path);
    const own = inNamespace(this.#namespace, written);
    const record: EntityRecord = {
      kind,
      path: own,
      properties,
      rules,
      authorizationRules,
      createdAt: now,
      updatedAt: now,
    };
    return await this.#inTurn(path, async () => {
      rules.forEach(checkRule);
      const topic = checkPath(kind, written);
      if (kind === "subscription") await this.#requireTopic(topic);
      checkEntity(record, store);
      if (store.tier !== undefined) {
        const siblings = kind === "subscription" ? records.subscriptions(this.#pathOf(topic)) : this.#records;
        checkTierCount(
          record,
          siblings.filter((each) => pathOf(each.path) !== pathOf(own)),
        );
      }
      await this.#checkTargets(record);
      for (let attempt = 0; attempt < MAX_WRITE_ATTEMPTS; attempt++) {
        const present = await records.read(this.#pathOf(path));
        if (present?.isEnding === true) await finishDeletion([present], records, store);
        else if (present !== undefined) {
          const text = `there is a ${present.kind} '${withoutNamespace(present.path)}' already`;
          throw new AdministrationError("already-exists", text);
        } else if (await records.write(record, undefined, this.#signal)) {
          await exchanges.declared(record.path);
          return this.#toAdministered(record);
        }
      }
      throw busy(path);
    });
  }

  /**
   * Replaces all properties: one that is left out has its default again. A function derives them from the stored ones,
   * which have no defaults. Authorization rules stay unless they are given.
   */
  async update(
    path: string,
    properties: Properties | ((present: Properties) => Properties),
    authorizationRules?: readonly AuthorizationRule[],
  ): Promise<AdministeredEntity> {
    const { records, entities, exchanges } = this.#shared;
    const written = await this.#inTurn(path, async () => {
      for (let attempt = 0; attempt < MAX_WRITE_ATTEMPTS; attempt++) {
        const present = await this.#find(path);
        const wanted =
          typeof properties === "function" ? properties(present.properties) : this.#withoutEcho(properties, present);
        const record = { ...changed(present, wanted), ...(authorizationRules && { authorizationRules }) };
        checkEntity(record, this.#shared.store, present);
        await this.#checkTargets(record);
        if (await records.write(record, present, this.#signal)) return record;
      }
      throw busy(path);
    });
    if (written.kind === "topic") await exchanges.follow();
    // Later sends should not overtake the messages that a new ForwardTo moves.
    const { queue } = entities.find(this.#pathOf(path)) ?? {};
    await atMost(FORWARD_TIMEOUT_MS, Promise.all([queue, queue?.deadLetters].map((each) => each?.forwarding.settled)));
    return this.#toAdministered(written);
  }

  /** SDKs send back the size limit that they have read. If it was that of the tier or of NATS, it must follow those. */
  #withoutEcho(properties: Properties, present: EntityRecord): Properties {
    const { MaxMessageSizeInKilobytes: sent, ...others } = properties;
    const isComputed = present.properties.MaxMessageSizeInKilobytes === undefined;
    return isComputed && sent === this.#toAdministered(present).properties.MaxMessageSizeInKilobytes
      ? others
      : properties;
  }

  /** Deletes the entity with all its messages. A topic is deleted with its subscriptions. */
  async delete(path: string): Promise<void> {
    const { records, store } = this.#shared;
    const deletion = { verdict: REQUESTED, signal: this.#signal };
    if (!(await deleteEntity(this.#pathOf(path), records, store, deletion))) throw missing(path);
  }

  /** Deletes all messages, with what is remembered of them and of sessions. Clients keep their links. */
  async empty(): Promise<void> {
    await this.#shared.store.catchUp();
    const tokens = new Set(this.#records.flatMap(tokensOf));
    await empty((token) => tokens.has(token), this.#shared.store, this.#signal);
  }

  /** Deletes all entities. */
  async clear(): Promise<void> {
    await this.#shared.namespaces.clear(this.#namespace, this.#signal);
  }

  /** Leaves exactly the entities of the entity file, without messages. */
  async reset(): Promise<void> {
    await this.#checked(() => this.#shared.namespaces.reset(this.#namespace, this.#signal));
    await this.#shared.exchanges.follow();
  }

  /** Stores a message that nobody reads. Rejects where none can be stored, after two seconds at the latest. */
  async probe(): Promise<void> {
    const message = toLatest(`${this.#shared.store.root}.$probe`);
    if ((await within(PROBE_TIMEOUT_MS, this.#shared.store.append([message], { kind: "record" }))) === undefined)
      throw new Error(`JetStream has stored nothing for ${PROBE_TIMEOUT_MS} ms`);
  }

  async rules(subscription: string, page: Page = {}): Promise<readonly RuleDescription[]> {
    return pageOf((await this.#rulesOf(subscription)).list, page);
  }

  async rule(subscription: string, name: string): Promise<RuleDescription | undefined> {
    return (await this.#rulesOf(subscription)).find(name);
  }

  async createRule(subscription: string, rule: RuleDescription): Promise<RuleDescription> {
    const rules = await this.#rulesOf(subscription);
    if (await this.#checked(() => rules.add(rule))) return rule;
    throw new AdministrationError("already-exists", `there is a rule '${rule.name}' already`);
  }

  async updateRule(subscription: string, rule: RuleDescription): Promise<RuleDescription> {
    const rules = await this.#rulesOf(subscription);
    if (await this.#checked(() => rules.replace(rule))) return rules.find(rule.name) ?? rule;
    throw new AdministrationError("not-found", `there is no rule '${rule.name}'`);
  }

  async deleteRule(subscription: string, name: string): Promise<void> {
    if (await (await this.#rulesOf(subscription)).remove(name)) return;
    throw new AdministrationError("not-found", `there is no rule '${name}'`);
  }

  /** Whether a client of that address may do everything, since it can sign with the key that everybody knows. */
  isOpenTo(remote: string): boolean {
    return this.#shared.isOpenTo(remote);
  }

  /**
   * Checks a token as $cbs does, also one in an HTTP header: undefined where it allows that, otherwise a sentence.
   * `remote`: the client's `address:port`. Without a `right`, any valid token for the path is enough.
   */
  async authorize(token: string, remote: string, path: string, right: Right | undefined): Promise<string | undefined> {
    const authorization = await this.#shared.authorize(withoutScheme(token), remote, path);
    if (typeof authorization === "string") return authorization;
    const { scope, rights, namespace } = authorization;
    if (this.#isBound && namespace !== this.#namespace) return "the token belongs to another namespace";
    if (!appliesTo(authorization, pathOf(path))) return `the token is for '${scope}', not '${path}'`;
    if (right === undefined || rights.includes(right) || rights.includes("Manage")) return undefined;
    return lacksRight(right, path);
  }

  async #find(path: string): Promise<EntityRecord> {
    const record = await this.#shared.records.read(this.#pathOf(path));
    if (record === undefined || record.isEnding === true) throw missing(path);
    return record;
  }

  async #requireTopic(path: string): Promise<void> {
    if ((await this.#find(path)).kind !== "topic")
      throw new AdministrationError("not-found", `'${path}' is not a topic`);
  }

  async #rulesOf(subscription: string): Promise<SubscriptionRules> {
    const { kind } = await this.#find(subscription);
    if (kind === "subscription")
      return new SubscriptionRules(
        this.#shared.records,
        this.#pathOf(subscription),
        this.#shared.store.tier,
        this.#signal,
      );
    throw new AdministrationError("not-found", `'${subscription}' is not a subscription`);
  }

  /** Another gateway may have made the entities to which it forwards a moment ago. */
  async #checkTargets(record: EntityRecord): Promise<void> {
    const { records } = this.#shared;
    const { forwardTo, forwardDeadLettersTo } = readOptions(record);
    for (const target of [forwardTo, forwardDeadLettersTo]) if (target !== undefined) await records.read(target);
    checkForwarding(record, records);
  }

  #inTurn<T>(path: string, change: () => Promise<T>): Promise<T> {
    return this.#checked(() => this.#shared.records.inTurn(inNamespace(this.#namespace, pathOf(path)), change));
  }

  /** Reports an invalid or oversized description as the client's error. */
  async #checked<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (error instanceof TooManyEntities) throw new AdministrationError("quota-exceeded", error.message);
      if (error instanceof DescriptionError || error instanceof SelectorError) {
        throw new AdministrationError("invalid", error.message);
      }
      if (error instanceof JetStreamError && error.code === Code.tooLarge) {
        const text = `an entity is kept in one message with its rules, and ${error.message}`;
        throw new AdministrationError("quota-exceeded", text);
      }
      throw error;
    }
  }

  #toAdministered(record: EntityRecord): AdministeredEntity {
    const { kind, path, properties, authorizationRules, createdAt, updatedAt } = record;
    const { maxMessageSize } = readOptions(record);
    const most = Number.isFinite(maxMessageSize) ? maxMessageSize : this.#shared.store.maxMessageSize;
    return {
      kind,
      path: withoutNamespace(path),
      properties: {
        ...wholeProperties({ kind, properties }),
        ...(kind !== "subscription" && { MaxMessageSizeInKilobytes: String(toKilobytes(most)) }),
      },
      ...(authorizationRules && { authorizationRules }),
      createdAt,
      updatedAt,
    };
  }
}

/** @throws AdministrationError where a property cannot be changed */
function changed(present: EntityRecord, properties: Properties): EntityRecord {
  const now = natsNow();
  const longerLives = longerLivesAfter(present, { ...present, properties }, now);
  const record: EntityRecord = { ...present, properties, longerLives, updatedAt: now };
  const before = wholeProperties(present);
  const after = wholeProperties(record);
  const fixed = IMMUTABLE_PROPERTIES.find((name) => before[name]?.toLowerCase() !== after[name]?.toLowerCase());
  if (fixed !== undefined) {
    const kind = present.kind.replace(/^./, (first) => first.toUpperCase());
    // Azure's wording, which programs match.
    const azure =
      fixed === "EnablePartitioning"
        ? `Partitioning cannot be changed for ${kind}`
        : `The value for the ${fixed} property of an existing ${kind} cannot be changed`;
    const text = `${azure}. ${fixed} of '${withoutNamespace(present.path)}' cannot be changed: delete it, and create it again`;
    throw new AdministrationError("invalid", text);
  }
  const { lockDuration: duration } = readOptions(present);
  const { lockDuration } = readOptions(record);
  return duration <= lockDuration ? record : { ...record, longerLocks: { duration, until: now + duration } };
}

function pageOf<T>(all: readonly T[], { skip = 0, top = Number.POSITIVE_INFINITY }: Page): readonly T[] {
  return all.slice(skip, skip + top);
}

/** The token without its HTTP scheme, as clients put it at $cbs. */
function withoutScheme(header: string): string {
  return header.replace(/^Bearer +/i, "");
}

function trimmed(path: string): string {
  return path.replace(/^\/+|\/+$/g, "");
}

function missing(path: string): AdministrationError {
  return new AdministrationError("not-found", `The messaging entity '${path}' could not be found.`);
}

function busy(path: string): AdministrationError {
  return new AdministrationError("conflict", `'${path}' is being changed by another client: try again`);
}
