// Azure Service Bus on JetStream: what clients of Microsoft's SDKs find on the AMQP 1.0 port, beside queues and
// exchanges.
//
// How the parts fit:
//   service-bus.ts    opens the parts, and implements the port `Nodes` of amqp10/
//   entity-stream.ts  one stream with its entities; namespace-streams.ts finds the stream of a namespace
//   entities/         entities.ts resolves addresses, records.ts stores the definitions, file.ts and apply-file.ts load
//                     the entity file, topic.ts copies messages to subscriptions
//   administration.ts creates, updates and deletes entities at run time
//   descriptions/     the names, properties and rules of entities, without I/O
//   auth/             sas.ts and identities.ts verify tokens, authorizations.ts tracks a connection's rights
//   links/            connection.ts attaches a client's links: publisher.ts for sending, consumer.ts for receiving,
//                     requests.ts for $cbs (cbs.ts) and $management (management.ts); commit.ts commits a transaction;
//                     jms-entities.ts creates the entities of JMS clients; jobs.ts tells a stop which locks to wait for
//   operations/       the operations of $management
//   explorer/         browsing and moving messages for operators
//   rest/             sending and receiving for HTTP clients
//   lock-requests.ts  a lock that another gateway holds, or held
//   sending.ts        from a client's messages to the copies to store; tier.ts refuses what Azure's Standard tier
//                     refuses
//   queue/            a queue, subscription or dead-letter queue on this gateway
//     queue.ts          delivers messages under locks (held-message.ts, locks.ts, lock-leases.ts)
//     adoptions.ts      continues the locks of other gateways
//     settlement.ts     completes, abandons, defers and dead-letters them (records.ts, removals.ts,
//                       dead-letter-reason.ts, cut-details.ts)
//     forwarding.ts     auto-forwarding, and recovery of skipped messages
//     sessions.ts       sessions (free-sessions.ts finds the next one); leases.ts locks sessions and deferred messages
//     duplicates.ts     duplicate detection
//     schedule.ts       scheduled messages
//   due.ts            routes due messages that were scheduled for a topic or a forwarding queue; due-backlog.ts holds
//                     those without room
//   discards.ts       reports the messages that end without a receiver
//   expiry.ts         expires messages that no receiver reaches
//   exchanges.ts      copies messages from exchanges to the topics of the same name
//   maintenance.ts    periodic background work
//   message.ts        the stored and the delivered form of a message
//   nats/consumers.ts the JetStream consumers: creation, pulls, acknowledgements
//   nats/voided-tokens.ts the lock tokens whose settlement has failed, on `amqp-sb.$voided.<gateway>`
//   nats/write-kinds.ts the storage that each kind of write may use
//   nats/prepaid.ts   the room that each message prepays for its settlement
//   nats/writer.ts    admits and stores writes
//   nats/store.ts     the stream. Below `amqp-sb.<entity>.`: `m.active`, `m.scheduled.<id>`, `m.due` messages;
//                     `r.<sequence>` records; `l.<sequence>` and `k.<sequence>` leases; `d.<hash>` the ids of messages;
//                     `used` the last use

import type { StreamState, VirtualHost } from "@amqp/core/ports";
import type { ConnectionNodes, NodeConnection, Nodes } from "@amqp/protocols/shared";
import { isLocal, Lifetime } from "@amqp/util";
import { ServiceBusAdministration } from "./administration.ts";
import { EntityKeys } from "./auth/entity-keys.ts";
import type { Authorize } from "./auth/identities.ts";
import {
  type Authorization,
  authorizePassword,
  authorize as authorizeSigned,
  EMULATOR_KEYS,
  INVALID_SIGNATURE,
  isEmulatorKey,
  type SharedAccessKey,
  UNCHECKED_EMULATOR_KEYS,
} from "./auth/sas.ts";
import { namespaceOf } from "./descriptions/addresses.ts";
import type { EntityKind } from "./descriptions/description.ts";
import { EntityStream, type EntityStreamOptions } from "./entity-stream.ts";
import { TopicExchanges } from "./exchanges.ts";
import { ServiceBusConnection, type Shared } from "./links/connection.ts";
import { followExchanges } from "./maintenance.ts";
import { NamespaceStreams, type NamespaceStreamsOptions } from "./namespace-streams.ts";

export interface ServiceBusOptions extends Omit<EntityStreamOptions, "entityKeys" | "discards"> {
  /** The keys by which clients sign their tokens; undefined: the emulator's, as far as `emulatorKey` allows. */
  readonly keys: readonly SharedAccessKey[] | undefined;
  readonly emulatorKey?: "local" | "remote" | "always" | undefined;
  readonly refusesEntityKeys?: boolean | undefined;
  readonly acceptsAnyKey?: boolean | undefined;
  /** The exchanges that topics may read. By default all without logins, and none with them. */
  readonly exchanges?: readonly string[] | "*" | undefined;
  /** The broker's other clients have to log in. */
  readonly hasLogins: boolean;
  /** Checks tokens that are signed by no key; undefined: none are taken. */
  readonly identify: Authorize | undefined;
  /** Its exchanges feed the topics of their names. */
  readonly virtualHost: VirtualHost;
  readonly namespaceStreams: NamespaceStreamsOptions;
}

/** A JSON Web Token: no shared access signature reads so. */
const JWT = /^[\w-]+\.[\w-]+\.[\w-]*$/;
const NO_IDENTITIES =
  "Microsoft Entra tokens are not accepted: connect with a key, or set AMQP_JWT_JWKS, AMQP_JWT_ISSUER and AMQP_JWT_AUDIENCE";
const NO_KEYS =
  "clients must log in, so the Service Bus emulator's well-known key is refused: set AMQP_SERVICEBUS_KEYS, or AMQP_SERVICEBUS_EMULATOR_KEY=always";
const LOCAL_KEY = "only the gateway's machine may use the emulator's key: set AMQP_SERVICEBUS_EMULATOR_KEY=remote";
const WELL_KNOWN_KEY = "the emulator's key is SAS_KEY_VALUE";

export class ServiceBus implements Nodes {
  /** .NET's clients know no other. */
  readonly mechanisms: readonly string[] = ["MSSBCBS"];
  readonly administration: ServiceBusAdministration;
  readonly #shared: Shared;

  readonly #streams: NamespaceStreams;
  readonly #lifetime: Lifetime = new Lifetime();

  private constructor(shared: Shared, streams: NamespaceStreams) {
    this.#shared = shared;
    this.#streams = streams;
    this.administration = new ServiceBusAdministration(shared);
    followExchanges(shared, this.#lifetime);
  }

  /** @throws BootError */
  static async open(options: ServiceBusOptions): Promise<ServiceBus> {
    const { emulatorKey = "local", hasLogins, log, exchanges: granted = hasLogins ? [] : "*" } = options;
    const isEverywhere = emulatorKey === "always" || (emulatorKey === "remote" && !hasLogins);
    const emulatorKeys = options.acceptsAnyKey === true && !hasLogins ? UNCHECKED_EMULATOR_KEYS : EMULATOR_KEYS;
    const keys = options.keys ?? (isEverywhere ? emulatorKeys : hasLogins ? [] : undefined);
    const entityKeys = new EntityKeys();
    const accepted = options.refusesEntityKeys === true ? new EntityKeys() : entityKeys;
    const { discards } = options.virtualHost;
    const first = await EntityStream.open({ ...options, entityKeys, discards });
    const streams = new NamespaceStreams(first, { ...options, ...options.namespaceStreams, entityKeys, discards });
    try {
      const { store, records, entities } = first;
      await streams.follow();
      const open = async (namespace: string): Promise<void> =>
        (await streams.open(namespace)).namespaces.open(namespace);
      for (const { name } of options.entities?.otherNamespaces ?? []) await open(name.toLowerCase());
      const count = (of: EntityKind): number => records.all.filter(({ kind }) => kind === of).length;
      const queues = count("queue");
      const topics = count("topic");
      log.info({ queues, topics }, `serving Azure Service Bus: ${queues} queues, ${topics} topics`);
      if (keys?.some(isEmulatorKey) === true) {
        log.warn({}, "the emulator's well-known key is accepted from everywhere: whoever reaches the port may use it");
      }
      if (options.keys === undefined && keys?.length === 0) log.warn({}, NO_KEYS);
      const keysFor = (remote: string): readonly SharedAccessKey[] => keys ?? (isLocal(remote) ? emulatorKeys : []);
      const isOpenTo = (remote: string): boolean => keysFor(remote).some(isEmulatorKey);
      const exists = (path: string): boolean => {
        const own = streams.of(namespaceOf(path)).entities;
        return own.find(path) !== undefined || own.hasBelow(path);
      };
      const authorize = async (token: string, remote: string, path: string): Promise<Authorization | string> => {
        // The type that clients give says less: Python's calls all of its tokens jwt.
        if (JWT.test(token)) return (await options.identify?.(token)) ?? NO_IDENTITIES;
        const authorization = authorizeSigned(token, keysFor(remote), Date.now(), {
          entityKeys: accepted.of(path),
          exists,
        });
        if (authorization === INVALID_SIGNATURE && options.keys === undefined)
          return `${authorization}; ${isOpenTo(remote) ? WELL_KNOWN_KEY : hasLogins ? NO_KEYS : LOCAL_KEY}`;
        if (typeof authorization !== "string") await open(authorization.namespace);
        return authorization;
      };
      const logIn: Shared["logIn"] = async (user, password, remote, grant) => {
        const find = (): readonly Authorization[] => authorizePassword(user, password, keysFor(remote), accepted.all);
        const [first] = find();
        if (first === undefined) return undefined;
        await open(first.namespace);
        const update = (): void => grant(find());
        update();
        if (first.entity !== undefined) entityKeys.listeners.add(update);
        return () => entityKeys.listeners.delete(update);
      };
      const { virtualHost } = options;
      const exchanges = new TopicExchanges({ virtualHost, granted, entities, records, store, log });
      await exchanges.follow();
      const common = { exchanges, log, authorize, logIn, isOpenTo, name: options.entities?.name };
      const of = (namespace: string): Shared => {
        const { entities, records, idle, store, namespaces } = streams.of(namespace);
        return { ...common, entities, records, idle, store, namespaces, of, all: () => streams.all };
      };
      return new ServiceBus(of(""), streams);
    } catch (error) {
      await streams.close();
      await first.close();
      throw error;
    }
  }

  open(connection: NodeConnection): ConnectionNodes {
    return new ServiceBusConnection(this.#shared, connection);
  }

  get stream(): string {
    return this.#shared.store.stream;
  }

  /** Records are in it beside the messages. */
  async streamState(): Promise<StreamState> {
    return await this.#shared.store.state();
  }

  /** The shared stream, and those of the namespaces that have their own. */
  get streams(): readonly EntityStream[] {
    return this.#streams.all;
  }

  /** A client has declared an exchange, and waits for the answer. */
  async exchangeDeclared(name: string): Promise<void> {
    await this.#shared.exchanges.declared(name);
  }

  async close(): Promise<void> {
    this.#lifetime.end();
    await this.#shared.exchanges.close();
    await this.#streams.close();
    await this.#streams.of("").close();
  }
}
