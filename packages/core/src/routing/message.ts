/** A message on its way through the routing, and what follows from its own fields. */

import { natsNow } from "@amqp/jetstream/util";
import type { PublishSink, Routed } from "../ports/jetstream.ts";
import type { MessageContent } from "../ports/message.ts";
import type { RoutedMessage } from "../ports/virtual-host.ts";
import type { Admission } from "./admission.ts";
import type { DelayedAddress } from "./delayed.ts";
import type { Reach, Routes } from "./graph.ts";
import { delayTarget } from "./plan.ts";
import type { Wait } from "./waiting-publishes.ts";

const NONE: readonly never[] = [];

export interface Message extends MessageContent {
  /** The message was dead-lettered from a queue. */
  readonly isDeadLetter?: true;
  /** See `Routed`. It is stored only under the RabbitMQ profile. */
  readonly formerFailures?: number | undefined;
  /** See `Routed`. */
  readonly hiddenKeys?: readonly string[] | undefined;
  /** Queues that must not receive it, and the targets of the outlets and delayed exchanges that have it already. */
  readonly excluded?: ReadonlySet<string> | undefined;
  /**
   * Set for a delayed message that is due. `hasWaited` says that it has waited for its `x-delay`. The other fields are
   * as in `Routed`.
   */
  readonly due?: { readonly hasWaited: boolean } & Pick<Routed, "origin" | "failures" | "releases">;
  /** As in `RoutedMessage`. */
  readonly routed?: RoutedMessage["routed"];
  /**
   * Set for a dead letter that a queue sends now. It waits unrouted for its share of the window, so no barrier waits
   * for it.
   */
  readonly deadLetter?: {
    /** False if no queue holds the message, so that none bounds its memory. */
    readonly hasQueue: boolean;
    /** If this is false when its turn comes, its outcome is `rejected`. */
    isWanted(): boolean;
    /** Called whenever it would wait for the consumers of a full queue. After false, that queue rejects it. */
    awaitConsumers(): boolean;
  };
}

/** A message and the sink for its outcome. */
export interface Publish extends Message {
  readonly sink: PublishSink;
  readonly tag: number;
  /**
   * Called before the outcome, possibly several times, with the targets that have stored their copy and with the full
   * queues. Copies succeed or fail independently, so a publisher that repeats the message adds these targets to
   * `excluded`.
   */
  readonly accepted?: ((targets: readonly string[], full: readonly string[]) => void) | undefined;
}

export function toDelayed(routes: Routes, message: Message, { delays }: Reach): readonly DelayedAddress[] {
  const [{ dueAt, deliveryTime, exchange, subject }] = routes;
  if (dueAt === undefined && delays === undefined) return NONE;
  const common = {
    keys: routes.map(({ routingKey }) => routingKey),
    origin: message.due?.origin ?? subject,
    isDeadLetter: message.isDeadLetter,
    hiddenKeys: message.hiddenKeys,
    excluded: message.excluded && [...message.excluded],
  };
  if (dueAt !== undefined) return [{ ...common, exchange, dueAt }];
  const missing = (delays ?? NONE).filter(({ exchange }) => message.excluded?.has(delayTarget(exchange)) !== true);
  // The clock counts whole milliseconds, so one more keeps a message from being early.
  return missing.map((delay) => ({ ...common, ...delay, deliveryTime, dueAt: natsNow() + delay.delayMs + 1 }));
}

export function sizeOf(message: MessageContent): number {
  return message.properties.length + bodySize(message);
}

export function bodySize({ body }: MessageContent): number {
  return body.reduce((bytes, piece) => bytes + piece.length, 0);
}

export function fitsInto(admission: Admission, message: Message, arrival: number): boolean | Wait {
  const load = { messages: 1, bytes: bodySize(message) };
  const { deadLetter } = message;
  if (deadLetter !== undefined && admission.awaitsConsumers(load, arrival) && !deadLetter.awaitConsumers())
    return false;
  return admission.fits(load, arrival);
}
