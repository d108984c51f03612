/** Dispatches a channel's methods to the handlers of all classes. */
import type { ClassName, Method } from "@amqp/codec";
import { refuse } from "@amqp/core/ports";
import type { Channel } from "../channel/channel.ts";
import type { Content, Outcome } from "../channel/command-queue.ts";
import { BASIC } from "./basic.ts";
import { ACCESS, CHANNEL, CONFIRM } from "./channel.ts";
import { EXCHANGE } from "./exchange.ts";
import type { Handlers } from "./handlers.ts";
import { QUEUE } from "./queue.ts";
import { TX } from "./tx.ts";

const HANDLERS: Handlers<Exclude<ClassName, "connection">> = {
  ...ACCESS,
  ...BASIC,
  ...CHANNEL,
  ...CONFIRM,
  ...EXCHANGE,
  ...QUEUE,
  ...TX,
};

type AnyHandler = (channel: Channel, fields: never, content: Content) => Outcome;

/** Runs a method on its channel. A method that clients may not send on a channel is refused with 503. */
export function dispatch(channel: Channel, method: Method, content: Content): Outcome {
  // The handler stands under the method's name, so the fields are its own; TypeScript cannot follow that.
  const handler = (HANDLERS as Readonly<Record<string, AnyHandler | undefined>>)[method.name];
  if (handler === undefined) return refuse("unimplemented-method");
  return handler(channel, method.fields as never, content);
}
