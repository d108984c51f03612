/**
 * Converts the headers of requests and answers: the listed ones, the count of crossings, and the error of a NATS
 * service.
 */

import { randomUUID } from "node:crypto";
import { type FieldTable, getField, type Properties } from "@amqp/codec";
import type { Delivery, NativeHeader } from "@amqp/core/ports";
import { ListedHeaders, propertiesOf, textOf } from "@amqp/protocols";
import type { NatsMessage } from "./nats.ts";

/** These cross in calls and events even if AMQP_NATS_HEADERS does not list them. */
export const ALWAYS_LISTED: readonly string[] = ["Content-Type", "Content-Encoding", "traceparent", "tracestate"];
/** Every answer has this header too, so that no gateway can take it for a stream's acknowledgement. */
const NATS_HOPS = "Amqp-Hops";
const AMQP_HOPS = "x-nats-hops";
/** A call that crosses between NATS and AMQP more often is taken for a loop. */
export const MAX_HOPS = 4;
const ERROR_TEXT = "Nats-Service-Error";
const ERROR_CODE = "Nats-Service-Error-Code";
const MAX_ERROR_LENGTH = 512;

const toAmqpName = (name: string): string => `x-${name.toLowerCase()}`;

/** The codes of the failures that a shovel reports itself, with the meanings that they have in HTTP. */
export const Failure = {
  badRequest: 400,
  busy: 429,
  badAnswer: 502,
  unavailable: 503,
  timeout: 504,
  loop: 508,
} as const;

/** An AMQP message, with its properties decoded. */
export interface AmqpMessage {
  readonly delivery: Pick<Delivery, "properties" | "format" | "body">;
  readonly properties: Properties;
}

export function readAmqp(delivery: AmqpMessage["delivery"]): AmqpMessage {
  const { properties, format, body } = delivery;
  return { delivery, properties: propertiesOf({ properties, format, body: [body] }) };
}

/** The number of this crossing, from 1 on. */
export function hopOf(request: NatsMessage | AmqpMessage): number {
  const text = "delivery" in request ? amqpHeader(request, AMQP_HOPS) : natsHeader(request, NATS_HOPS);
  return /^\d{1,9}$/.test(text ?? "") ? Number(text) + 1 : 1;
}

/** The answer of a NATS micro service that has failed. */
export function toErrorAnswer(code: number, text: string, hop: number): NatsMessage {
  const headers: NativeHeader[] = [
    [ERROR_TEXT, toErrorText(text)],
    [ERROR_CODE, `${code}`],
    [NATS_HOPS, `${hop}`],
  ];
  return { headers, body: new Uint8Array(0) };
}

export class CallContent {
  readonly #listed: ListedHeaders;

  constructor(natsHeaders: readonly string[]) {
    this.#listed = new ListedHeaders([...ALWAYS_LISTED, ...natsHeaders]);
  }

  /** NServiceBus refuses a message without an id. */
  requestToAmqp({ headers }: NatsMessage, hop: number): Properties {
    const given = this.#listed.toProperties(headers);
    const hops = [AMQP_HOPS, { type: "int32", value: hop }] as const;
    return { messageId: randomUUID(), ...given, headers: [...(given.headers ?? []), hops] };
  }

  /** The body is the payload that a NATS consumer would read, so an AMQP 1.0 string arrives as its text. */
  requestToNats({ delivery, properties }: AmqpMessage, hop: number): NatsMessage {
    return { headers: [...this.#listed.toHeaders(properties), [NATS_HOPS, `${hop}`]], body: delivery.body };
  }

  /** An error gets no message id, because NServiceBus would then swallow it instead of moving it to its error queue. */
  answerToAmqp(answer: NatsMessage, { properties: request }: AmqpMessage): Properties {
    const {
      messageId = randomUUID(),
      correlationId: _,
      headers = [],
      ...given
    } = this.#listed.toProperties(answer.headers);
    const errors = [ERROR_TEXT, ERROR_CODE].flatMap((name) => {
      const value = natsHeader(answer, name)?.slice(0, MAX_ERROR_LENGTH);
      return value === undefined ? [] : [[toAmqpName(name), { type: "longstr", value }] as const];
    });
    const { correlationId, idHeaders } = correlate(request);
    const all = [...headers, ...errors, ...idHeaders];
    return {
      ...given,
      ...(errors.length === 0 && { messageId }),
      ...(correlationId !== undefined && { correlationId }),
      ...(all.length > 0 && { headers: all }),
    };
  }

  /** The caller gets its own correlation id back, if it gave one, and never the shovel's. */
  answerToNats(answer: AmqpMessage, correlationId: string | undefined, hop: number): NatsMessage {
    const { correlationId: _, ...others } = answer.properties;
    const properties = correlationId === undefined ? others : { ...others, correlationId };
    const { headers, body } = this.requestToNats({ ...answer, properties }, hop);
    const errors = [ERROR_TEXT, ERROR_CODE].flatMap((name): NativeHeader[] => {
      const value = amqpHeader(answer, toAmqpName(name));
      return value === undefined ? [] : [[name, toErrorText(value)]];
    });
    return { headers: [...headers, ...errors], body };
  }
}

/**
 * An answer repeats the request's correlation id, or else its message id, as clients of AMQP 1.0 and JMS expect. A
 * header keeps an id of AMQP 1.0 that is not a short text.
 */
function correlate({ correlationId, messageId, headers = [] }: Properties): {
  readonly correlationId: string | undefined;
  readonly idHeaders: FieldTable;
} {
  const hasOwn = (correlationId ?? getField(headers, "x-correlation-id")) !== undefined;
  const typedId = getField(headers, hasOwn ? "x-correlation-id" : "x-message-id");
  return {
    correlationId: hasOwn ? correlationId : messageId,
    idHeaders: typedId === undefined ? [] : [["x-correlation-id", typedId]],
  };
}

export function natsHeader({ headers }: NatsMessage, name: string): string | undefined {
  return headers.find(([each]) => each.toLowerCase() === name.toLowerCase())?.[1];
}

function amqpHeader({ properties }: AmqpMessage, name: string): string | undefined {
  return textOf(getField(properties.headers ?? [], name));
}

/** Unlike a listed header, an error is never omitted, because its caller would take the answer for a success. */
function toErrorText(text: string): string {
  return text.slice(0, MAX_ERROR_LENGTH).replace(/[^ -~]/g, "?");
}
