/** What an open broker offers: a small interface for programs that embed it, and a wider one for the gateway. */

import type { Listening, ListenOptions, Protocol, SharedListenOptions, User } from "@amqp/protocols";
import type { EntityStatus, EntityUse, ServiceBusAdministration } from "@amqp/servicebus";
import type { BrokerStatistics, StreamStatus, StreamStorage, VirtualHostStatus } from "./monitor.ts";
import type { BrokerManagement } from "./open-management.ts";

/** An open broker. */
export interface RunningBroker {
  /** Opens a port; rejects if it is in use. */
  listen(options: ListenOptions): Promise<Listening>;
  /** The connections, refusals and traffic of the broker's ports since it was opened, as plain numbers. */
  statistics(): BrokerStatistics;
  /**
   * The reasons why clients cannot be served now, one line each; empty if they can. Reads the stream's state and
   * catches up with the topology, for two seconds at most. Concurrent calls share an answer. Never rejects.
   */
  problems(): Promise<readonly string[]>;
  /** Stops accepting, closes every connection with 320 and `reason`, and requeues their unsettled deliveries. */
  close(reason?: string): Promise<void>;
  /**
   * Resolves when the stream or the topology's bucket was deleted, or with a `StorageRolledBack` when NATS has lost
   * data, or with `LoginsRequired`, or when a replica is damaged. Close it, and open another one, which fails until the
   * server of that replica is stopped.
   * Never with NATS accounts: each is opened again by itself.
   */
  readonly lost: Promise<Error>;
}

/** An open broker, as the gateway's management, monitoring and commands use it. */
export interface ManagedBroker extends RunningBroker, BrokerManagement {
  /** The port can serve further protocols beside AMQP. */
  listen(options: SharedListenOptions): Promise<Listening>;
  /**
   * Brings older data to the present format, after which its former program cannot open it. Call it when nothing can
   * refuse the start any more. A NATS account that is opened later is migrated then.
   */
  migrate(): Promise<void>;
  /** The users that may log in only from this machine. */
  readonly loopbackUsers: readonly string[];
  /** Whether a user may log in only from this machine, because of its name or because it is an imported `guest`. */
  isLoopbackUser(name: string, record?: User): boolean;
  /** Resolves to a text that changes when NATS returns with an empty store. Absent with NATS accounts. */
  storeId?(): Promise<string>;
  /** The URLs from which the keys for tokens could last not be read. A call also repeats the fetches that are due. */
  failingIssuers(): readonly { readonly issuer: string; readonly reason: string }[];
  /** AMQP of any version, for connections that come over another protocol of a port: WebSockets. */
  readonly amqp: Protocol;
  /**
   * NATS is disconnected for more than a moment. Operations that need it wait until it is back, or for `natsTimeout`.
   */
  readonly isAway: boolean;
  /**
   * The status of the message stream (one for each account) and of the Azure Service Bus stream. Rejects if JetStream
   * does not answer within two seconds.
   */
  streams(): Promise<readonly StreamStatus[]>;
  /** Every stream of the deployment with its replicas. `account` is `/`, or one of the NATS accounts that it serves. */
  storage(account: string): Promise<readonly StreamStorage[]>;
  /**
   * Finds the streams of {@link storage} that store nothing since a write error. Resolves to NATS's error for each, by
   * name.
   */
  writeErrors(account: string, streams: readonly StreamStorage[]): Promise<ReadonlyMap<string, string>>;
  /**
   * The Azure Service Bus entities with their message counts, if this gateway leads the virtual host `/`: all gateways
   * together report each entity once. Rejects as {@link streams}.
   */
  entities(): Promise<readonly EntityStatus[]>;
  /** How the clients of this gateway alone use the Azure Service Bus entities. */
  entityUses(): readonly EntityUse[];
  /** Estimates how many of an entity's active messages are deferred. */
  deferredIn(path: string): Promise<number>;
  /**
   * The virtual hosts that are open and that this gateway leads, with their queues: all gateways together report each
   * once. Rejects as {@link streams}.
   */
  led(): Promise<readonly VirtualHostStatus[]>;
  /** Entities of Azure Service Bus; undefined where it is not served. */
  readonly serviceBus?: ServiceBusAdministration;
}
