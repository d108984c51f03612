// The entities of all namespaces as a file of definitions has them. An import creates the missing ones with the checks
// of administration, and changes no existing one.

import { isDeepStrictEqual } from "node:util";
import type { Gateways } from "@amqp/core/ports";
import { natsNow } from "@amqp/jetstream/util";
import { SelectorError } from "@amqp/selector";
import { OBJECT_COST, Slices } from "@amqp/util";
import { namespaceOf, pathOf, splitSubscription, withoutNamespace } from "../descriptions/addresses.ts";
import { checkPath, type EntityDescription, wholeProperties } from "../descriptions/description.ts";
import { DescriptionError } from "../descriptions/description-error.ts";
import { checkForwarding, type Described } from "../descriptions/forwarding.ts";
import { checkRule } from "../descriptions/rule.ts";
import { checkTierCount } from "../descriptions/tier.ts";
import { checkEntity } from "../entities/checks.ts";
import { finishDeletion } from "../entities/deletion.ts";
import type { EntityRecord, EntityRecords } from "../entities/records.ts";
import { cacheOf } from "../nats/cache-names.ts";
import type { Store } from "../nats/store.ts";

/** An entity with its own keys. */
export type EntityDefinition = EntityDescription & Pick<EntityRecord, "authorizationRules">;

/** How a definition compares with the stored entities. */
export type EntityState = "new" | "present" | "different" | { readonly refused: string };

export interface DefinedStream {
  readonly records: EntityRecords;
  readonly store: Store;
}

export interface DefinedStreams<Stream extends DefinedStream = DefinedStream> {
  all(): Promise<readonly Stream[]> | readonly Stream[];
  of(namespace: string): Promise<Stream> | Stream;
}

export class EntityDefinitions {
  readonly #streams: DefinedStreams;

  constructor(streams: DefinedStreams) {
    this.#streams = streams;
  }

  /** `ofClients` counts the temporary entities and JMS subscriptions, which their clients create again. */
  async read(): Promise<{ readonly entities: readonly EntityDefinition[]; readonly ofClients: number }> {
    const streams = await this.#streams.all();
    await Promise.all(streams.map(({ store }) => store.catchUp()));
    const all = streams.flatMap(({ records }) => records.all);
    const temporary = new Set(all.filter(({ isTemporary }) => isTemporary).map(({ path }) => pathOf(path)));
    const lasting = all.filter(
      ({ path, jms }) => !jms && !temporary.has(pathOf(path)) && !temporary.has(topicOf(path)),
    );
    const entities = lasting.map(({ kind, path, properties, rules, authorizationRules }) => ({
      kind,
      path,
      properties,
      rules,
      authorizationRules,
    }));
    return { entities, ofClients: all.length - lasting.length };
  }

  /** Returns the state of each entity. They may forward to each other. */
  async compare(entities: readonly EntityDefinition[]): Promise<readonly EntityState[]> {
    const namespaces = new Map<string, Planned>();
    for (const [name, own] of Map.groupBy(entities, ({ path }) => namespaceOf(pathOf(path)))) {
      const stream = await this.#streams.of(name);
      await stream.store.catchUp();
      namespaces.set(name, new Planned(stream, name, own));
    }
    const stateOf = (entity: EntityDefinition): EntityState =>
      (namespaces.get(namespaceOf(pathOf(entity.path))) as Planned).stateOf(entity);
    return await new Slices().map(entities, stateOf, OBJECT_COST);
  }

  /** Creates an entity that {@link compare} has called new, unless somebody has created it since. */
  async create(entity: EntityDefinition): Promise<void> {
    const path = pathOf(entity.path);
    const { records, store } = await this.#streams.of(namespaceOf(path));
    await records.inTurn(path, async () => {
      const present = await records.read(path);
      if (present?.isEnding === true) await finishDeletion([present], records, store);
      await records.write(toRecord(entity), undefined);
    });
  }

  /** Has the gateways read the records again. A command needs this, because only a gateway announces its changes. */
  async announce(gateways: Pick<Gateways, "barrier">, bucket: string): Promise<void> {
    for (const { store } of await this.#streams.all()) await gateways.barrier(cacheOf(bucket, store.root), undefined);
  }
}

/** One namespace as it will be after the import. */
class Planned implements Described {
  readonly #stream: DefinedStream;
  readonly #byPath: ReadonlyMap<string, EntityDefinition>;
  /** The subscriptions by their topic. Queues and topics are under the empty path. */
  readonly #byTopic: ReadonlyMap<string, readonly EntityDefinition[]>;

  constructor(stream: DefinedStream, namespace: string, added: readonly EntityDefinition[]) {
    this.#stream = stream;
    this.#byPath = new Map([...added, ...stream.records.within(namespace)].map((each) => [pathOf(each.path), each]));
    this.#byTopic = Map.groupBy(this.#byPath.values(), ({ path }) => topicOf(path));
  }

  get(path: string): EntityDefinition | undefined {
    return this.#byPath.get(path);
  }

  subscriptions(topic: string): readonly EntityDefinition[] {
    return this.#byTopic.get(topic) ?? [];
  }

  stateOf(entity: EntityDefinition): EntityState {
    const present = this.#stream.records.get(pathOf(entity.path));
    if (present !== undefined) return isSame(entity, present) ? "present" : "different";
    try {
      this.#check(entity);
      return "new";
    } catch (error) {
      if (error instanceof DescriptionError || error instanceof SelectorError) return { refused: error.message };
      throw error;
    }
  }

  #check(entity: EntityDefinition): void {
    const { kind, path, rules } = entity;
    const { store } = this.#stream;
    if (this.get(pathOf(path)) !== entity) throw new DescriptionError("it is defined twice: remove one");
    const topic = checkPath(kind, withoutNamespace(path));
    if (kind === "subscription") {
      if (this.get(topicOf(path))?.kind !== "topic")
        throw new DescriptionError(`there is no topic ${topic}, here or in the file`);
    } else if (rules.length > 0) throw new DescriptionError("only a subscription has rules");
    if (new Set(rules.map((rule) => rule.name.toLowerCase())).size < rules.length)
      throw new DescriptionError("two of its rules have the same name");
    rules.forEach(checkRule);
    checkEntity(toRecord(entity), store);
    if (store.tier !== undefined)
      checkTierCount(
        entity,
        this.subscriptions(topicOf(path)).filter((each) => each !== entity),
      );
    checkForwarding(entity, this);
  }
}

/** Empty for a queue or a topic. */
function topicOf(path: string): string {
  return splitSubscription(pathOf(path))?.[0] ?? "";
}

function toRecord(entity: EntityDefinition): EntityRecord {
  const now = natsNow();
  return { ...entity, createdAt: now, updatedAt: now };
}

/** Ignores the times of rules, and the keys if the definition has none. */
function isSame(entity: EntityDefinition, present: EntityRecord): boolean {
  const shown = (each: EntityDefinition): unknown => [
    each.kind,
    wholeProperties(each),
    new Set(each.rules.map(({ createdAt: _, ...rule }) => JSON.parse(JSON.stringify(rule)))),
    entity.authorizationRules && (each.authorizationRules ?? []),
  ];
  return isDeepStrictEqual(shown(entity), shown(present));
}
