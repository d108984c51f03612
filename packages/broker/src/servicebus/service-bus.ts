// Azure Service Bus on JetStream: what clients of Microsoft's SDKs find on the AMQP 1.0 port, beside queues and exchanges.
//
// How the parts fit:
//   service-bus.ts    opens the parts, and implements the port `Nodes` of amqp10/
//   entities/         entities.ts resolves addresses, records.ts stores the definitions, file.ts and apply-file.ts load the entity
//                     file, topic.ts copies messages to subscriptions
//   administration.ts creates, updates and deletes entities at run time
//   auth/             cbs.ts receives tokens, sas.ts and identities.ts verify them, authorizations.ts tracks a connection's rights
//   links/            connection.ts attaches a client's links: publisher.ts for sending, consumer.ts for receiving, requests.ts for
//                     $cbs and $management (management.ts); commit.ts commits a transaction
//   operations/       the operations of $management
//   rest/             sending and receiving for HTTP clients
//   sending.ts        from a client's messages to the copies to store
//   queue/            a queue, subscription or dead-letter queue on this replica
//     queue.ts          delivers messages under locks (held-message.ts, locks.ts)
//     settlement.ts     completes, abandons, defers and dead-letters them (records.ts, removals.ts, dead-letter-reason.ts)
//     forwarding.ts     auto-forwarding, and recovery of skipped messages
//     sessions.ts       sessions; leases.ts locks sessions and deferred messages
//     duplicates.ts     duplicate detection
//     schedule.ts       scheduled messages
//   due.ts            routes due messages that were scheduled for a topic or a forwarding queue
//   exchanges.ts      copies messages from exchanges to the topics of the same name
//   maintenance.ts    periodic background work
//   message.ts        the stored and the delivered form of a message
//   nats/consumers.ts the JetStream consumers: creation, pulls, acknowledgements
//   nats/store.ts     the stream. Below `amqp-sb.<entity>.`: `m.active`, `m.scheduled.<id>`, `m.due` messages; `r.<sequence>`
//                     records; `l.<sequence>` leases; `d.<hash>` the ids of messages; `rules` those that clients changed
import type { ConnectionNodes, NodeConnection, Nodes } from "../amqp10/nodes.ts";
import type { StreamState } from "../core/jetstream.ts";
import type { VirtualHost } from "../core/virtual-host.ts";
import { Administration, type ServiceBusAdministration } from "./administration.ts";
import { EntityKeys } from "./auth/entity-keys.ts";
import type { Authorize } from "./auth/identities.ts";
import {
  type Authorization,
  authorize as authorizeSigned,
  EMULATOR_KEYS,
  isEmulatorKey,
  type SharedAccessKey,
} from "./auth/sas.ts";
import { DueMessages } from "./due.ts";
import { pathOf, TRANSFER_SUFFIX, tokenOf } from "./entities/addresses.ts";
import { applyFile } from "./entities/apply-file.ts";
import { countsIn, type EntityStatus } from "./entities/counts.ts";
import { finishDeletion } from "./entities/deletion.ts";
import type { EntityKind } from "./entities/description.ts";
import { Entities } from "./entities/entities.ts";
import type { EntityFile } from "./entities/file.ts";
import { IdleEntities } from "./entities/idle.ts";
import { Namespaces } from "./entities/namespaces.ts";
import { EntityRecords } from "./entities/records.ts";
import { TopicExchanges } from "./exchanges.ts";
import { ServiceBusConnection, type Shared } from "./links/connection.ts";
import { startMaintenance } from "./maintenance.ts";
import { ROOT, Store, type StoreOptions } from "./nats/store.ts";
import { settleHere } from "./rest/messaging.ts";

export interface ServiceBusOptions extends StoreOptions {
  /** Applied when it starts; without it there are those that were made before. */
  readonly entities?: EntityFile | undefined;
  /** The keys by which clients sign their tokens; undefined: the emulator's, from this machine alone. */
  readonly keys: readonly SharedAccessKey[] | undefined;
  /** Checks tokens that are signed by no key; undefined: none are taken. */
  readonly identify: Authorize | undefined;
  /** Its exchanges feed the topics of their names. */
  readonly virtualHost: VirtualHost;
}

/** A JSON Web Token: no shared access signature reads so. */
const JWT = /^[\w-]+\.[\w-]+\.[\w-]*$/;
const NO_IDENTITIES =
  "tokens of Microsoft Entra are not taken here: connect with a key, or set AMQP_JWT_JWKS, AMQP_JWT_ISSUER and AMQP_JWT_AUDIENCE";

export class ServiceBus implements Nodes {
  /** .NET's clients know no other. */
  readonly mechanisms: readonly string[] = ["MSSBCBS"];
  readonly administration: ServiceBusAdministration;
  readonly #shared: Shared;

  readonly #due: DueMessages;

  readonly #timers: readonly NodeJS.Timeout[];

  private constructor(shared: Shared, due: DueMessages) {
    this.#shared = shared;
    this.#due = due;
    this.administration = new Administration(shared);
    this.#timers = startMaintenance(shared);
  }

  /** @throws BootError */
  static async open(options: ServiceBusOptions): Promise<ServiceBus> {
    const { keys, log } = options;
    const store = new Store(options);
    try {
      await store.open();
      await store.consumers.repair();
      const records = new EntityRecords(store);
      const entities = new Entities(records, { store, log });
      const idle = new IdleEntities({ entities, records, store, log, now: Date.now });
      store.restarted = () => {
        for (const queue of entities.queues) queue.loseLocks();
      };
      const entityKeys = new EntityKeys(records);
      records.changed = (path) => {
        entityKeys.update(path);
        entities.update(path);
      };
      await openRecords({ records, entities, idle }, store, options);
      for (const queue of entities.queues) if (queue.isForwarding) await queue.forwarding.forwardAll();
      const due = new DueMessages(store, log, (subject) => entities.findDue(subject));
      await due.open();
      const count = (of: EntityKind): number => records.all.filter(({ kind }) => kind === of).length;
      const [queues, topics] = [count("queue"), count("topic")];
      log.info({ queues, topics }, `serving Azure Service Bus: ${queues} queues, ${topics} topics`);
      if (keys?.some(isEmulatorKey) === true) {
        log.warn({}, "the emulator's well-known key is accepted from everywhere: whoever reaches the port may use it");
      }
      const keysFor = (remote: string): readonly SharedAccessKey[] => keys ?? (isLocal(remote) ? EMULATOR_KEYS : []);
      const isOpenTo = (remote: string): boolean => keysFor(remote).some(isEmulatorKey);
      const namespaces = new Namespaces(records, options.entities);
      const exists = (path: string): boolean => entities.find(path) !== undefined || entities.hasBelow(path);
      const authorize = async (token: string, remote: string, path: string): Promise<Authorization | string> => {
        // The type that clients give says less: Python's calls all of its tokens jwt.
        if (JWT.test(token)) return (await options.identify?.(token)) ?? NO_IDENTITIES;
        const authorization = authorizeSigned(token, keysFor(remote), Date.now(), {
          entityKeys: entityKeys.of(path),
          exists,
        });
        if (typeof authorization !== "string") await namespaces.open(authorization.namespace);
        return authorization;
      };
      const exchanges = new TopicExchanges({ virtualHost: options.virtualHost, entities, records, store, log });
      await exchanges.follow();
      return new ServiceBus(
        { entities, records, idle, exchanges, store, log, authorize, isOpenTo, name: options.entities?.name },
        due,
      );
    } catch (error) {
      await store.close();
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

  /** What each entity holds, in whichever namespace. */
  async entities(): Promise<readonly EntityStatus[]> {
    const { store, records } = this.#shared;
    const countsOf = countsIn(await store.subjects(`${ROOT}.*.m.>`));
    return records.all.map(({ path }) => {
      const token = tokenOf(pathOf(path));
      const counts = countsOf(token);
      // Monitoring counts both kinds of dead letter together.
      return { path, ...counts, deadLetter: counts.deadLetter + countsOf(token + TRANSFER_SUFFIX).active };
    });
  }

  /** A client has declared an exchange, and waits for the answer. */
  async exchangeDeclared(name: string): Promise<void> {
    await this.#shared.exchanges.declared(name);
  }

  async close(): Promise<void> {
    for (const timer of this.#timers) clearInterval(timer);
    await this.#shared.exchanges.close();
    await this.#due.close();
    this.#shared.entities.close();
    await this.#shared.store.close();
  }
}

/** Reads the records and applies the file to them; from then on the entities follow them. */
async function openRecords(
  { records, entities, idle }: Pick<Shared, "records" | "entities" | "idle">,
  store: Store,
  options: ServiceBusOptions,
): Promise<void> {
  const { entities: file, log } = options;
  store.follow({
    changed: (path) =>
      records
        .follow(path)
        .catch((error: unknown) => log.error({ err: error }, "changes of entities could not be read")),
    idle: (path) => idle.idle(path),
    settle: (request) => settleHere(entities, request),
  });
  await records.open();
  const { ending } = records;
  if (ending.length > 0) await finishDeletion(ending, records, store);
  if (file !== undefined) await applyFile(file, records, log);
  await reportUnknown(entities, store, options);
}

/** Entities that are not in the file any more, and hold messages: these stay where they are. */
async function reportUnknown(entities: Entities, store: Store, { log }: ServiceBusOptions): Promise<void> {
  const known = new Set(entities.queues.map(({ subject }) => subject));
  const held = new Map<string, number>();
  for (const [subject, count] of await store.subjects(`${ROOT}.*.m.>`)) {
    const entity = subject.split(".", 2).join(".");
    // A topic has no queue, but keeps its scheduled messages.
    if (!known.has(entity) && entities.findDue(`${entity}.m.due`) === undefined)
      held.set(entity, (held.get(entity) ?? 0) + count);
  }
  for (const [subject, messages] of held) {
    log.warn(
      { subject, messages },
      "an entity is not in the file any more: its messages are kept until it is there again",
    );
  }
}

/** Whether a peer, as `address:port`, is this machine. */
function isLocal(remote: string): boolean {
  return /^(::ffff:)?127\.|^::1:/.test(remote);
}
