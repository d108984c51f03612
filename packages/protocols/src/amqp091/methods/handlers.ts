/**
 * The type of the handlers of an AMQP class, computed from the codec's table. A class file fails to compile if it lacks
 * a method that clients may send, or has a server-only one.
 */

import type { ClassName, ContentMethodName, FieldsOf, MethodName, MethodsOf } from "@amqp/codec";
import { serves } from "@amqp/core/ports";
import type { Channel } from "../channel/channel.ts";
import type { Content, Outcome } from "../channel/command-queue.ts";

type Handler<N extends MethodName> = N extends ContentMethodName
  ? (channel: Channel, fields: FieldsOf<N>, content: Content) => Outcome
  : (channel: Channel, fields: FieldsOf<N>) => Outcome;

/** The functions of a class. */
export type Handlers<Class extends ClassName> = {
  readonly [N in MethodsOf<Class, "client">]: Handler<N>;
};

/** RabbitMQ removes CR and LF from the names in declarations, deletions and bindings. */
export function withoutLineBreaks({ virtualHost }: Channel, name: string): string {
  return serves(virtualHost.profile, "line-breaks-removed") ? name.replace(/[\r\n]/g, "") : name;
}
