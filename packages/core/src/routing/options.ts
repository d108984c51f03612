/** The parts of a gateway that routing uses. */

import type { Queue, Topology } from "@amqp/topology";
import type { LeaderOperations } from "../gateways/rpc.ts";
import type { Log } from "../logger.ts";
import type { LoginJetStream, Permissions } from "../ports/jetstream.ts";
import type { PropertyCodec } from "../ports/message.ts";
import type { Profile } from "../ports/profile.ts";
import type { DiscardRecorder } from "../ports/reporting/discards.ts";
import type { Route } from "../ports/virtual-host.ts";
import type { AdmissionSource } from "./admission.ts";
import type { Message } from "./message.ts";

export interface RoutingOptions {
  readonly topology: Topology;
  readonly jetstream: LoginJetStream;
  readonly codec: PropertyCodec;
  readonly log: Log;
  readonly discards: DiscardRecorder;
  readonly declareLevel: LeaderOperations["declareLevel"];
  /** Called before the confirm of each message that a priority level has stored. */
  levelStored(level: string): void;
  openDelays(): Promise<unknown>;
  readonly profile: Profile;
  readonly permissions: Permissions | undefined;
  /** How long a message waits for its route while NATS is unavailable. */
  readonly outageTimeoutMs: number;
  holdsLease(): boolean;
  reserve(queue: Queue, ...request: Parameters<AdmissionSource["reserve"]>): ReturnType<AdmissionSource["reserve"]>;
  /** Dead-letters a message that a full queue has rejected. */
  overflowed(queue: Queue, route: Route, message: Message): Promise<unknown>;
  /** Resolves to how many of these publishes still have to wait for dead letters. See `dead-letter-pace.ts`. */
  pacePublishes(queue: Queue, messages: number): Promise<number>;
  /** These queues get a message with a time to live of its own. */
  expiring(queues: readonly string[]): void;
  /** `Routing.hasCapacity` became true. */
  writable(): void;
}
