// Creates and deletes the entities that JMS clients ask for by attaching: queues and topics on first use, temporary
// ones, and the four kinds of subscription. They are ordinary entities, and creating or unsubscribing needs the right
// Manage.

import { createHash, randomUUID } from "node:crypto";
import { ErrorCondition, lookup, TerminusExpiryPolicy } from "@amqp/codec10";
import { REQUESTED } from "@amqp/core/ports";
import { type DetachEvent, type ErrorInput, errorOf, type Link, type Receiver, type Sender } from "@amqp/engine10";
import { natsNow } from "@amqp/jetstream/util";
import {
  DYNAMIC,
  type IncomingLink,
  type NodeConnection,
  type OutgoingLink,
  planSubscription,
  readFilters,
  type Subscription,
  type SubscriptionPlan,
  type SubscriptionRequest,
  toError,
} from "@amqp/protocols/shared";
import type { Authorizations } from "../auth/authorizations.ts";
import {
  inNamespace,
  namespaceOf,
  pathOf,
  subscriptionPath,
  TEMPORARY_PREFIX,
  topLevelOf,
  withoutNamespace,
} from "../descriptions/addresses.ts";
import type { Right } from "../descriptions/authorization-rules.ts";
import { checkName, readOptions } from "../descriptions/description.ts";
import { DescriptionError, TooManyEntities } from "../descriptions/description-error.ts";
import { DEFAULT_RULE } from "../descriptions/rule.ts";
import { deleteEntity, finishDeletion } from "../entities/deletion.ts";
import type { Entities } from "../entities/entities.ts";
import type { IdleEntities } from "../entities/idle.ts";
import type { EntityRecord, EntityRecords } from "../entities/records.ts";
import type { TopicExchanges } from "../exchanges.ts";
import { type QuestionTerms, RETURN_GRACE_MS, UNTIL_LEASE_ENDS } from "../nats/announcements.ts";
import type { Store } from "../nats/store.ts";

const PLAIN_NAME = /^[\w.-]{0,100}$/;

/** The parts that serve one namespace. */
export interface Namespace {
  readonly entities: Entities;
  readonly records: EntityRecords;
  readonly exchanges: TopicExchanges;
  readonly idle: IdleEntities;
  readonly store: Store;
}

class LinkError extends Error {
  readonly condition: string;

  constructor(condition: string, description: string = condition) {
    super(description);
    this.condition = condition;
  }
}

/** The error for a link whose attach has thrown. */
export function toLinkError(error: unknown, connection: NodeConnection): ErrorInput {
  if (error instanceof LinkError) return errorOf(error.condition, error.message);
  if (error instanceof TooManyEntities) return errorOf(ErrorCondition.RESOURCE_LIMIT_EXCEEDED, error.message);
  return error instanceof DescriptionError
    ? errorOf(ErrorCondition.INVALID_FIELD, error.message)
    : toError(connection.broke(error));
}

/** Paths are those of the client, without its namespace. Methods throw what {@link toLinkError} reads. */
export class JmsEntities {
  readonly #shared: Namespace;
  readonly #authorizations: Authorizations;
  readonly #connection: NodeConnection;

  constructor(shared: Namespace, authorizations: Authorizations, connection: NodeConnection) {
    this.#shared = shared;
    this.#authorizations = authorizations;
    this.#connection = connection;
  }

  /** Subscriptions, dead-letter queues and temporary entities that have ended stay missing. */
  async createOnFirstUse(kind: "queue" | "topic", address: string): Promise<void> {
    const path = pathOf(address);
    if (path.startsWith(TEMPORARY_PREFIX) || /\/(\$|subscriptions\/)/.test(path)) return;
    await this.#create({ kind, path: checkName(path.length === address.length ? address : path) });
  }

  /** Answers the attach of a link that only keeps the new entity. */
  async createTemporary(link: Receiver, kind: "queue" | "topic"): Promise<void> {
    const path = TEMPORARY_PREFIX + randomUUID();
    await this.#shared.entities.keepers.changes.run(path, async () => {
      this.#keep(link, path, path);
      await this.#create({ kind, path, isTemporary: true });
    });
    // The client's `delete()` returns with the answer to its detach, which therefore follows the deletion.
    const answer = async (): Promise<void> => {
      await this.#release(link, path, path).finally(() => link.detach());
    };
    link.answersDetach = true;
    link.context = {
      delivery: () => undefined,
      detached: () => this.#connection.finish(answer()),
    } satisfies IncomingLink;
    link.accept({ target: { type: "target", address: path, ...DYNAMIC, capabilities: [`temporary-${kind}`] } });
  }

  /** Whether this is another connection's temporary queue or topic, from which only that connection may receive. */
  isForeign(path: string): boolean {
    const stored = this.#stored(topLevelOf(path));
    return (
      this.#shared.records.get(stored)?.isTemporary === true &&
      !this.#shared.entities.keepers.isKeptBy(stored, this.#connection)
    );
  }

  /** Resolves to the path of the subscription from which the link is to receive. */
  async subscribe(link: Sender, topic: string): Promise<string> {
    const { filter, capabilities = [], expiryPolicy = "" } = link.peer?.source ?? {};
    this.#require(topic, "Listen");
    const filters = readFilters(filter, "fanout");
    if ("condition" in filters) throw new LinkError(filters.condition, filters.description);
    if (filters.noLocal)
      throw new LinkError(ErrorCondition.NOT_IMPLEMENTED, "noLocal is not supported, as in Azure: set it to false");
    const terms = { exchange: topic, keys: [""], selector: filters.selector?.trim() || undefined, noLocal: false };
    const [name = ""] = link.name.split("|", 1);
    return await this.#shared.entities.keepers.changes.run(name, async () => {
      const { plan, present } = this.#plan(link, capabilities, { expiryPolicy, terms });
      const { subscription } = plan;
      const isPrivate = plan.action === "create-private";
      const spelled = withoutNamespace(this.#shared.records.get(this.#stored(topic))?.path ?? topic);
      const path = subscriptionPath(
        spelled,
        nameOf(isPrivate ? { ...subscription, name: randomUUID() } : subscription),
      );
      // Before the other gateways are asked, so that two of them cannot both find it unused.
      this.#keep(link, path, name);
      if (present !== undefined && plan.action === "recreate") await this.#delete(present, link);
      if (plan.action !== "use") {
        const jms = { key: isPrivate ? "" : plan.queue, subscription };
        const record = await this.#create({ kind: "subscription", path, isTemporary: !subscription.isDurable, jms });
        if (JSON.stringify(record.jms) !== JSON.stringify(jms)) throw inUse(path);
      }
      if (!isPrivate && !subscription.isShared && (await this.#mayBeKept(path, link, UNTIL_LEASE_ENDS)))
        throw inUse(path);
      return pathOf(path);
    });
  }

  /** A client unsubscribes by attaching without a source, and closing that link. */
  async attachForUnsubscribe(link: Sender): Promise<void> {
    const { plan, present: path = "" } = this.#plan(link, link.peer?.desiredCapabilities ?? [], undefined);
    this.#require(path, "Manage");
    if (await this.#mayBeKept(path)) throw inUse(path);
    const answer = async ({ by, closed }: DetachEvent): Promise<void> => {
      try {
        if (by === "peer" && closed) await this.#delete(path);
        link.detach();
      } catch (error) {
        link.detach(toLinkError(error, this.#connection));
      }
    };
    link.answersDetach = true;
    link.context = {
      credited: () => undefined,
      outcome: () => undefined,
      detached: (event) => this.#connection.finish(answer(event)),
    } satisfies OutgoingLink;
    link.accept({
      source: {
        address: plan.subscription.exchange,
        expiryPolicy: TerminusExpiryPolicy.NEVER,
        capabilities: ["topic"],
      },
    });
  }

  /** `present` is the path of the existing subscription, which may be another topic's. */
  #plan(
    link: Sender,
    capabilities: readonly string[],
    source: SubscriptionRequest["source"],
  ): { readonly plan: Exclude<SubscriptionPlan, { action: "refuse" }>; readonly present: string | undefined } {
    const request = { container: this.#connection.peer()?.containerId ?? "", link: link.name, capabilities, source };
    let present: string | undefined;
    const plan = planSubscription(request, (key) => {
      const record = this.#shared.records.all.find(
        ({ jms, path }) => jms?.key === key && namespaceOf(path) === this.#authorizations.namespace,
      );
      present = record && withoutNamespace(record.path);
      return record?.jms?.subscription;
    });
    if (plan.action !== "refuse") return { plan, present };
    throw new LinkError(plan.why === "locked" ? ErrorCondition.RESOURCE_LOCKED : ErrorCondition.NOT_FOUND, plan.text);
  }

  /** Resolves to the entity's record, which another client may have written first. */
  async #create(wanted: Pick<EntityRecord, "kind" | "path" | "isTemporary" | "jms">): Promise<EntityRecord> {
    const { records, store, exchanges } = this.#shared;
    const { kind, path } = wanted;
    this.#require(path, "Manage");
    const now = natsNow();
    const setting = `com.microsoft:${kind === "subscription" ? "subscriber" : kind}-auto-delete-on-idle-duration-in-seconds`;
    const seconds = Number(lookup(this.#connection.peer()?.properties, setting));
    const record: EntityRecord = {
      ...wanted,
      path: inNamespace(this.#authorizations.namespace ?? "", path),
      properties: seconds > 0 ? { AutoDeleteOnIdle: `PT${seconds}S` } : {},
      rules: kind === "subscription" ? [{ ...DEFAULT_RULE, createdAt: now }] : [],
      createdAt: now,
      updatedAt: now,
    };
    readOptions(record);
    const present = await records.read(this.#stored(path));
    if (present?.isEnding === true) await finishDeletion([present], records, store);
    else if (present !== undefined) return present;
    if (await records.write(record, undefined, this.#connection.signal)) {
      if (wanted.isTemporary !== true) this.#audit("PUT", path);
      await exchanges.declared(record.path);
      return record;
    }
    const other = await records.read(this.#stored(path));
    if (other === undefined) throw inUse(path);
    return other;
  }

  async #delete(path: string, except?: Link): Promise<void> {
    this.#require(path, "Manage");
    if (await this.#mayBeKept(path, except)) throw inUse(path);
    if (
      await deleteEntity(this.#stored(path), this.#shared.records, this.#shared.store, {
        verdict: REQUESTED,
        signal: this.#connection.signal,
      })
    )
      this.#audit("DELETE", path);
  }

  /** @param key orders the entity's deletion behind its creation */
  #keep(link: Link, path: string, key: string): void {
    this.#shared.entities.keepers.add(this.#stored(path), link, this.#connection);
    this.#connection.onDetach(link, () => this.#release(link, path, key));
  }

  #release(link: Link, path: string, key: string): Promise<void> {
    const { entities, records, idle } = this.#shared;
    const stored = this.#stored(path);
    entities.keepers.delete(stored, link);
    return entities.keepers.changes.run(key, async () => {
      if (records.get(stored)?.isTemporary === true) await idle.deleteUnless(stored, () => this.#mayBeKept(path));
    });
  }

  /** Checks whether a link on any gateway keeps the entity. Also true if a silent gateway may keep the entity. */
  async #mayBeKept(path: string, except?: Link, terms: QuestionTerms = { graceMs: RETURN_GRACE_MS }): Promise<boolean> {
    const { entities, store } = this.#shared;
    const stored = this.#stored(path);
    return entities.keepers.has(stored, except) || (await store.announcements?.isKept(stored, terms)) !== false;
  }

  #require(path: string, right: Right): void {
    const refused = this.#authorizations.check(pathOf(path), right);
    if (refused !== undefined) throw new LinkError(ErrorCondition.UNAUTHORIZED_ACCESS, refused);
  }

  #audit(audit: "PUT" | "DELETE", path: string): void {
    const user = this.#authorizations.holderOf(pathOf(path), "Manage");
    this.#shared.store.log.info({ user, peer: this.#connection.remote, audit, object: `servicebus/${path}` }, "audit");
  }

  #stored(path: string): string {
    return inNamespace(this.#authorizations.namespace ?? "", pathOf(path));
  }
}

function inUse(path: string): LinkError {
  return new LinkError(
    ErrorCondition.RESOURCE_LOCKED,
    `'${path}' is in use: close its consumers, or choose another name`,
  );
}

/** Azure's form. A part that cannot be in a path is shortened, and made unique by a hash. */
function nameOf({ name, container = "", isDurable }: Subscription): string {
  const parts = [name || " ", container].map((part) =>
    PLAIN_NAME.test(part)
      ? part
      : `${part.slice(0, 50).replace(/[^\w.-]/g, "_")}-${createHash("sha256").update(part).digest("hex").slice(0, 12)}`,
  );
  return [...parts, isDurable ? "D" : "ND"].join("$");
}
