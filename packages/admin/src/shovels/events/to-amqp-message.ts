/** Converts an event from NATS to an AMQP message, with its subject, its headers and its trail. */
import { encodeProperties, type FieldTable, type Properties } from "@amqp/codec";
import type { ListedHeaders } from "@amqp/protocols";
import { natsHeader } from "../calls/content.ts";
import { hasWildcard, isPattern, toRoutingKey } from "../calls/subjects.ts";
import { Skipped } from "../pump-route.ts";
import type { EventDefinition } from "./definition.ts";
import { type Origin, readEncoded, readOrigin } from "./nats/encoded.ts";
import { joinProperties } from "./properties.ts";
import {
  ECHO,
  type EventConverter,
  type EventOptions,
  eventHeaders,
  type NatsEvent,
  TOO_MANY_CROSSINGS,
} from "./shared.ts";
import { AMQP_TRAIL_HEADER, NATS_TRAIL_HEADER, routePlaces, subjectPlace, Trail } from "./trail.ts";

const SUBJECT_HEADER = "x-nats-subject";
const KEY_TOO_LONG = new Skipped({
  reason: "the end of a subject exceeded the 255 bytes of a routing key",
  remedy: "shorten the subjects, or set dest-exchange-key",
});

/** The routing key of all events, if `dest-exchange-key` does not depend on their subjects. */
export function fixedKeyOf({ amqp: { key }, subject }: EventDefinition): string | undefined {
  return key !== undefined && hasWildcard(key) && isPattern(subject) ? undefined : key;
}

export function eventConverter({ vhost, definition, natsHeaders, fits }: EventOptions): EventConverter {
  const { queue, exchange = "", key } = definition.amqp;
  const [fixedKey, keyPrefix] = [queue ?? fixedKeyOf(definition), key?.slice(0, -1) ?? ""];
  const listed = eventHeaders(natsHeaders);
  return (event, newId) => {
    const { subject } = event;
    const { own, body, trail, origin } = readEvent(event, listed);
    const routingKey =
      fixedKey ?? (origin ? keyPrefix + origin.routingKey : toRoutingKey(definition.subject, subject, keyPrefix));
    if (routingKey === undefined) return KEY_TOO_LONG;
    if (trail.includesAny(routePlaces(vhost, exchange, routingKey, subject))) return ECHO;
    if (trail.isTooLong) return TOO_MANY_CROSSINGS;
    const withTrail = (properties: Properties, more: FieldTable = []): Properties => {
      const value = trail.after([subjectPlace(subject)]).toHeader(properties.messageId);
      return joinProperties(properties, { headers: [[AMQP_TRAIL_HEADER, { type: "longstr", value }], ...more] });
    };
    // NServiceBus refuses a message without an id.
    const complete = joinProperties({ messageId: own.messageId ?? newId(), ...own }, definition.properties);
    let properties = encodeProperties(withTrail(complete, [[SUBJECT_HEADER, { type: "longstr", value: subject }]]));
    // The additions must not cost an event that fits only without them. A trail that it has brought ends its loop.
    if (!fits(properties.length, body.length)) properties = encodeProperties(withTrail(complete));
    if (!fits(properties.length, body.length)) properties = encodeProperties(trail.isEmpty ? own : withTrail(own));
    // Views would keep the socket's buffers and Node's pool alive, which the limit of the backlog does not count.
    const content = { properties: new Uint8Array(properties), body: new Uint8Array(body) };
    return { exchange, routingKey, ...content, restMs: trail.restMs };
  };
}

/** What an event brings with it. */
interface Brought {
  readonly own: Properties;
  readonly body: Uint8Array;
  readonly trail: Trail;
  /** Set if an outlet has archived it. */
  readonly origin: Origin | undefined;
}

function readEvent(event: NatsEvent, listed: ListedHeaders): Brought {
  const [encoded, origin] = [readEncoded(event), readOrigin(event)];
  const body = encoded?.body ?? event.body;
  // The gateway's own `Nats-Msg-Id` only prevents a repeated write.
  const hasId = origin !== undefined || encoded?.properties.messageId !== undefined;
  const headers = hasId ? event.headers.filter(([name]) => name.toLowerCase() !== "nats-msg-id") : event.headers;
  const plain = listed.toPropertiesWithUnlisted(headers);
  const restored = encoded === undefined ? plain : listed.restore(encoded.properties, plain);
  // Any other publisher could aim a consumer's answer at any queue.
  const replyTo = origin && encoded?.properties.replyTo;
  const own = { deliveryMode: 2, ...restored, ...(replyTo && { replyTo }) };
  if (event.isReplay) return { own, body, origin, trail: Trail.inNats(undefined, undefined, body) };
  const seen = natsHeader(event, NATS_TRAIL_HEADER);
  const carried =
    seen === undefined && encoded !== undefined
      ? Trail.inAmqp(encoded.properties, body)
      : Trail.inNats(seen, natsHeader(event, "Message-Id") ?? plain.messageId, body);
  // A binding between exchanges can have brought it from its origin to the outlet's exchange.
  const places = [origin, origin && readOrigin({ ...event, headers: [] })].flatMap((each) =>
    each === undefined ? [] : routePlaces(each.vhost, each.exchange, each.routingKey, event.subject),
  );
  return { own, body, origin, trail: origin === undefined ? carried : carried.after(places) };
}
