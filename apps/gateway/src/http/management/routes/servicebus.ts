/** The routes of the management API for Service Bus. An entity's path is one percent-encoded part of the URL. */
import { type RestMessage, type ServiceBusAdministration, splitSubscription } from "@amqp/broker/internal";
import { entityToJson, sessionToJson, toRestMessage } from "../../servicebus/json.ts";
import { badRequest, Failure, NO_CONTENT, notFound, ok } from "../answer.ts";
import { type Body, object, onlyFields, optionalText, parseBody, text } from "../body.ts";
import { toList } from "../lists.ts";
import type { Api, ApiRequest, Handler } from "../request.ts";
import { messageRoutes } from "./messages.ts";
import { decodePayload } from "./operations.ts";

/**
 * Why a request may not use Service Bus. The management API bypasses its keys, so it needs an administrator, or a client that
 * could use the emulator's well-known key anyway. `isReport`: the request reads no message and changes nothing.
 */
export function serviceBusDenial(
  { session, peer }: Pick<ApiRequest, "session" | "peer">,
  { broker }: Api,
  isReport: boolean,
): string | undefined {
  const tags = session.record?.tags;
  if (tags === undefined)
    return broker.serviceBus?.isOpenTo(peer) === true
      ? undefined
      : "Service Bus is protected by keys: set AMQP_USER, and log in as that user";
  const isAllowed = tags.includes("administrator") || (isReport && tags.includes("monitoring"));
  return isAllowed ? undefined : `this needs the tag ${isReport ? "monitoring" : "administrator"}`;
}

/** @throws Failure */
function open(request: ApiRequest, api: Api, isReport: boolean = false): ServiceBusAdministration {
  const { serviceBus } = api.broker;
  if (serviceBus === undefined) throw notFound("Service Bus is not served: set AMQP_SERVICEBUS=1");
  const denial = serviceBusDenial(request, api, isReport);
  if (denial !== undefined) throw new Failure(403, "not_authorised", denial);
  return serviceBus;
}

/** The properties that have an effect. An entity keeps any others that an SDK has set. */
const ENTITY_PROPERTIES = [
  ...["Status", "DefaultMessageTimeToLive", "AutoDeleteOnIdle", "UserMetadata", "LockDuration", "MaxDeliveryCount"],
  ...["RequiresSession", "RequiresDuplicateDetection", "DuplicateDetectionHistoryTimeWindow"],
  ...["DeadLetteringOnMessageExpiration", "DeadLetteringOnFilterEvaluationExceptions"],
  ...["ForwardTo", "ForwardDeadLetteredMessagesTo", "MaxSizeInMegabytes", "MaxMessageSizeInKilobytes"],
];

const pathIn = ({ names: [path = ""] }: ApiRequest): string => path;

/** @throws Failure */
function editablePathIn(request: ApiRequest): string {
  const path = pathIn(request);
  if (path.includes(":")) throw badRequest("an entity in a key's own namespace can be changed only with that key");
  return path;
}

export const SERVICE_BUS_ROUTES: Readonly<Record<string, Handler>> = {
  "GET servicebus": async (request, api) =>
    ok(await toList((await open(request, api, true).explorer.entities()).map(entityToJson), request.query)),

  "GET servicebus/*": async (request, api) => {
    const [entity, ...subscriptions] = await open(request, api, true).explorer.entity(pathIn(request));
    if (entity === undefined) throw notFound();
    api.sampler.recordEntity(entity);
    const history = api.sampler.entities
      .samples(entity.path)
      .map(({ time, ready, unacked }) => ({ time, active: ready, dead_letters: unacked }));
    return ok({ ...entityToJson(entity), subscriptions: subscriptions.map(entityToJson), history });
  },

  /** Creates an entity. Without `kind`, it changes the given properties of an existing one. */
  "PUT servicebus/*": async (request, api) => {
    const [serviceBus, path] = [open(request, api), editablePathIn(request)];
    onlyFields(request.body, ["kind", "properties"]);
    const given = Object.entries(object(request.body, "properties")).map(([name, value]) => [name, String(value)]);
    const present = await serviceBus.get(path);
    onlyFields(Object.fromEntries(given), [
      ...new Set([...ENTITY_PROPERTIES, ...Object.keys(present?.properties ?? {})]),
    ]);
    const kind = text(request.body, "kind", present?.kind ?? (splitSubscription(path) ? "subscription" : "queue"));
    if (kind !== "queue" && kind !== "topic" && kind !== "subscription")
      throw badRequest(`kind is ${JSON.stringify(kind)}: use queue, topic or subscription`);
    if (present === undefined || request.body.kind !== undefined) {
      await serviceBus.create(kind, path, Object.fromEntries(given));
      return { status: 201 };
    }
    await serviceBus.update(path, { ...present.properties, ...Object.fromEntries(given) });
    return NO_CONTENT;
  },

  "DELETE servicebus/*": async (request, api) => {
    await open(request, api).delete(editablePathIn(request));
    return NO_CONTENT;
  },

  "PUT servicebus/*/rules/*": async (request, api) => {
    const [serviceBus, path, name] = [open(request, api), editablePathIn(request), request.names[1] ?? ""];
    onlyFields(request.body, ["filter", "action"]);
    const action = optionalText(request.body, "action");
    const rule = { name, filter: text(request.body, "filter"), ...(action && { action }), createdAt: Date.now() };
    const isNew = (await serviceBus.rule(path, name)) === undefined;
    await (isNew ? serviceBus.createRule(path, rule) : serviceBus.updateRule(path, rule));
    return isNew ? { status: 201 } : NO_CONTENT;
  },

  "DELETE servicebus/*/rules/*": async (request, api) => {
    await open(request, api).deleteRule(editablePathIn(request), request.names[1] ?? "");
    return NO_CONTENT;
  },

  "GET servicebus/*/sessions": async (request, api) =>
    ok(
      await toList(
        (await open(request, api, true).explorer.sessions(pathIn(request))).map(sessionToJson),
        request.query,
      ),
    ),

  "POST servicebus/*/send": async (request, api) => {
    onlyFields(request.body, ["properties", "payload", "payload_encoding"]);
    await open(request, api).explorer.send(pathIn(request), toMessage(request.body));
    return NO_CONTENT;
  },

  "GET servicebus/*/match": async (request, api) => {
    const properties = parseBody(Buffer.from(request.query.get("properties") ?? ""), false);
    return ok(await open(request, api, true).explorer.match(pathIn(request), toMessage({ properties, payload: "" })));
  },

  ...messageRoutes("servicebus/*", (request, api) => open(request, api).explorer.explore(pathIn(request))),
};

function toMessage(body: Body): RestMessage {
  return toRestMessage(object(body, "properties"), decodePayload(body));
}
