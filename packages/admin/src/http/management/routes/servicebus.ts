/** The routes of the management API for Service Bus. An entity's path is one percent-encoded part of the URL. */

import {
  CORRELATION_FIELDS,
  type RuleDescription,
  type ServiceBusAdministration,
  splitSubscription,
} from "@amqp/servicebus";
import * as v from "valibot";
import { oneOf, only, parse, table, text } from "../../../input/fields.ts";
import { Content, decodePayload, optionalTable } from "../../../input/objects.ts";
import { sessionToJson, toRestMessage } from "../../servicebus/json.ts";
import { type Access, ADMIN, MONITOR } from "../access.ts";
import { badRequest, done, notFound, ok, stored, withDeleted } from "../answer.ts";
import { parseBody } from "../body.ts";
import { toList } from "../lists.ts";
import { describeEntities, entityAges, listReceivers, readUses } from "../reports/entities.ts";
import type { Api } from "../request.ts";
import * as shown from "../responses.ts";
import { ListOptions, list, listed, type Route, route } from "../route.ts";
import { explorerRoutes } from "./explorer.ts";

/** These routes bypass the keys, so a client without a tag must be one that could use the emulator's key anyway. */
const denial: Access["denial"] = ({ session, peer }, { broker }) =>
  session.record === undefined && broker.serviceBus?.isOpenTo(peer) === false
    ? "Service Bus is protected by keys: set AMQP_USER, and log in as that user"
    : undefined;
/** The access rule for routes that read no message and change nothing. */
export const SERVICE_BUS_MONITOR: Access = { ...MONITOR, denial };
export const SERVICE_BUS_ADMIN: Access = { ...ADMIN, denial };

/** A change that has written nothing when `signal` aborts is discarded. @throws Failure */
function open({ broker: { serviceBus } }: Api, signal?: AbortSignal): ServiceBusAdministration {
  if (serviceBus === undefined) throw notFound("Service Bus is not served: set AMQP_SERVICEBUS=1");
  return signal === undefined ? serviceBus : serviceBus.until(signal);
}

/** The properties that have an effect. An entity keeps any others that an SDK has set. */
const ENTITY_PROPERTIES = [
  ...["Status", "DefaultMessageTimeToLive", "AutoDeleteOnIdle", "UserMetadata", "LockDuration", "MaxDeliveryCount"],
  ...["RequiresSession", "RequiresDuplicateDetection", "DuplicateDetectionHistoryTimeWindow"],
  ...["DeadLetteringOnMessageExpiration", "DeadLetteringOnFilterEvaluationExceptions"],
  ...["ForwardTo", "ForwardDeadLetteredMessagesTo", "MaxSizeInMegabytes", "MaxMessageSizeInKilobytes"],
];

const CORRELATED = CORRELATION_FIELDS.map(([, part]) => part);
const PropertyValue = v.union([text, v.number(), v.boolean(), only({ type: text, value: text })]);
const CorrelationFilter = v.pipe(
  only({
    ...v.entriesFromList(CORRELATED, v.exactOptional(text)),
    properties: v.exactOptional(
      v.custom<Record<string, v.InferOutput<typeof PropertyValue>>>(
        (all) =>
          all instanceof Object && !Array.isArray(all) && Object.values(all).every((each) => v.is(PropertyValue, each)),
        "an object of strings, numbers and booleans",
      ),
    ),
  }),
  v.check(
    ({ properties, ...fields }) => Object.keys({ ...properties, ...fields }).length > 0,
    "a correlation filter needs at least one property",
  ),
);

const Filter = v.union([text, table], "SQL text or an object");

/** @throws InvalidInput */
function toRule(name: string, filter: v.InferOutput<typeof Filter>, action?: string): RuleDescription {
  const checked = typeof filter === "string" ? filter : parse(CorrelationFilter, filter);
  return { name, filter: checked, ...(action && { action }), createdAt: Date.now() };
}

/** @throws Failure */
function editable(path: string): string {
  if (path.includes(":")) throw badRequest("an entity in a key's own namespace can be changed only with that key");
  return path;
}

export const SERVICE_BUS_ROUTES: readonly Route[] = [
  route("GET servicebus", SERVICE_BUS_MONITOR, {
    summary: "Lists the entities with their counts",
    options: ListOptions,
    returns: listed(shown.Entity),
    run: async ({ query }, api) => {
      const { explorer } = open(api);
      const [entities, uses] = await Promise.all([explorer.entities(), readUses(api.broker)]);
      const items = await describeEntities(entities, explorer, uses, api.sampler.entities);
      return ok(await toList(items, query, entityAges(explorer)));
    },
  }),
  route("GET servicebus/:entity", SERVICE_BUS_MONITOR, {
    summary: "Reports an entity with its rules, subscriptions and history",
    returns: shown.EntityDetails,
    run: async (request, api) => {
      const { explorer } = open(api);
      const [found, uses] = await Promise.all([explorer.entity(request.entity), readUses(api.broker)]);
      const items = await describeEntities(found, explorer, uses, api.sampler.entities);
      const [entity, ...subscriptions] = (await entityAges(explorer).add(items, [])) as readonly shown.Entity[];
      if (entity === undefined) throw notFound();
      const history = api.sampler.entities
        .samples(entity.name)
        .map(({ time, ready, unacked, rates }) => ({ time, active: ready, dead_letters: unacked, ...rates }));
      const receivers = await listReceivers(api.broker, uses.byPath.get(entity.name));
      const instance = await explorer.createdAt(request.entity);
      return ok({
        ...entity,
        instance,
        subscriptions,
        receiver_details: receivers,
        history,
      } satisfies shown.EntityDetails);
    },
  }),
  route("PUT servicebus/:entity", SERVICE_BUS_ADMIN, {
    summary:
      "Creates an entity, or without `kind` changes the given `properties` of an existing one; null resets a property. A new subscription takes a `filter`",
    body: only({
      kind: v.nullish(oneOf("queue", "topic", "subscription")),
      properties: optionalTable,
      filter: v.optional(Filter),
    }),
    audit: ["kind", "filter"],
    run: async ({ entity, signal, body: { kind, properties, filter } }, api) => {
      const withGiven = (stored: object): Record<string, string> =>
        Object.fromEntries(
          Object.entries({ ...stored, ...properties }).flatMap(([name, value]) =>
            value === null ? [] : [[name, String(value)]],
          ),
        );
      const entities = open(api, signal);
      const present = await entities.get(editable(entity));
      const known = [...ENTITY_PROPERTIES, ...Object.keys(present?.properties ?? {})];
      parse(only(v.entriesFromList(known, v.optional(v.unknown()))), properties);
      const isNew = present === undefined || kind !== undefined;
      const newKind = kind ?? (splitSubscription(entity) ? "subscription" : "queue");
      if (filter !== undefined && !(isNew && newKind === "subscription"))
        throw badRequest("only a new subscription takes a filter: set a rule instead");
      if (isNew)
        await entities.create(
          newKind,
          entity,
          withGiven({}),
          filter === undefined ? undefined : toRule("$Default", filter),
        );
      else await entities.update(entity, withGiven);
      return stored(isNew);
    },
  }),
  route("DELETE servicebus/:entity", SERVICE_BUS_ADMIN, {
    summary: "Deletes an entity with its messages",
    run: async ({ entity, signal }, api) => {
      const entities = open(api, signal);
      const counted = await entities.explorer.entity(editable(entity));
      await entities.delete(entity);
      const counts = counted.flatMap((each) => [each.active, each.scheduled, each.deadLetter, each.transferDeadLetter]);
      return withDeleted(counts.reduce((sum, count) => sum + count, 0));
    },
  }),
  route("PUT servicebus/:entity/rules/:name", SERVICE_BUS_ADMIN, {
    summary: "Sets a rule's `filter`, which is SQL or the fields of a correlation filter, and its `action`",
    body: only({ filter: Filter, action: v.optional(text) }),
    audit: ["filter"],
    run: async ({ entity, name, signal, body: { filter, action } }, api) => {
      const rule = toRule(name, filter, action);
      const entities = open(api, signal);
      const isNew = (await entities.rule(editable(entity), name)) === undefined;
      await (isNew ? entities.createRule(entity, rule) : entities.updateRule(entity, rule));
      return stored(isNew);
    },
  }),
  route("DELETE servicebus/:entity/rules/:name", SERVICE_BUS_ADMIN, {
    summary: "Deletes a rule",
    run: ({ entity, name, signal }, api) => done(open(api, signal).deleteRule(editable(entity), name)),
  }),
  list(
    "GET servicebus/:entity/sessions",
    SERVICE_BUS_MONITOR,
    async ({ entity }, api) => (await open(api).explorer.sessions(entity)).map(sessionToJson),
    shown.Session,
    "Lists the sessions",
  ),
  route("POST servicebus/:entity/send", SERVICE_BUS_ADMIN, {
    summary: "Sends `payload` with `properties`, named as in `peek`, and reports whether it was stored",
    body: only(Content.entries),
    carries: "message",
    audit: false,
    returns: shown.Sent,
    run: async ({ entity, body, signal }, api) => {
      const result = await open(api, signal).explorer.send(entity, toRestMessage(body.properties, decodePayload(body)));
      return ok({ result });
    },
  }),
  route("GET servicebus/:entity/match", SERVICE_BUS_MONITOR, {
    summary: "Lists the subscriptions that a message with the JSON `properties` would reach",
    returns: shown.listOf(shown.SubscriptionMatch),
    options: v.object({ properties: v.optional(text, "") }),
    run: async ({ entity, options }, api) => {
      const message = toRestMessage(parseBody(Buffer.from(options.properties), { isFile: false }), Buffer.alloc(0));
      return ok(await open(api).explorer.match(entity, message));
    },
  }),
  ...explorerRoutes("servicebus/:entity", SERVICE_BUS_ADMIN, ({ entity }, api) => open(api).explorer.explore(entity)),
];
