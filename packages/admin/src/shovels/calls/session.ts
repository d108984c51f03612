/** The parts that both directions of calls use while a shovel's ends are open. */

import type { LocalEndpoint } from "../endpoint.ts";
import type { CallContent } from "./content.ts";
import type { CallDefinition } from "./definition.ts";
import type { NatsEnd } from "./nats.ts";

export interface CallSession {
  readonly definition: CallDefinition;
  readonly nats: NatsEnd;
  readonly amqp: LocalEndpoint;
  readonly content: CallContent;
  /** Counts a call whose answer was passed on. */
  answered(): void;
  /** Counts a call that was refused, dropped or not answered. */
  failed(reason: string): void;
  /** Notes whether a message that has found no answer had a reply address. */
  unanswered(message: { readonly hasReplyAddress: boolean }): void;
  /** The destination takes no calls at this moment. */
  blocked(reason: string): void;
  /** Ends the session because of the error. */
  lost(error: Error): void;
}

/** One direction of calls. */
export interface Calls {
  readonly pending: number;
  start(): Promise<void>;
  /** Takes no further call. Never rejects. */
  stopTaking(): Promise<void>;
  /** Tells the callers whose calls are still pending. */
  close?(): void;
}
