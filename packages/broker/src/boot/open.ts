/**
 * Opens a broker: stream and bucket → topology → who may log in → ports, each step failing closed (HIP §5).
 *
 * Applies the options' defaults, composes core, front ends and NATS, and stops them in reverse order.
 * `open-accounts.ts` shares the steps that do not depend on the auth mode.
 */

import { BucketRolledBack, openBucket } from "@amqp/topology";
import { type NameRule, ROOT, toName } from "@amqp/translator";
import { amqp10 } from "../amqp10/connection.ts";
import { amqp091 } from "../amqp091/connection.ts";
import { AnonymousAuthenticator } from "../auth/anonymous.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import { openKeys } from "../auth/jwks.ts";
import { JwtAuthenticator, LINGER, type Tenant, type TokenRules, Tokens, verify } from "../auth/jwt.ts";
import { keysOnly } from "../auth/keys.ts";
import { RefCounted } from "../auth/ref-counted.ts";
import type { Users } from "../auth/users/store.ts";
import type { User } from "../auth/users/user.ts";
import { Health, JetStreamListeners } from "../core/health.ts";
import { isUnanswered, type JetStreamFailure } from "../core/jetstream.ts";
import type { LocalVirtualHost } from "../core/local-virtual-host.ts";
import type { Tracer } from "../core/monitoring/tracer.ts";
import { type Namespace, toNamespace } from "../core/namespace.ts";
import { type Profile, SettingsMismatch } from "../core/profile.ts";
import type { Keep } from "../core/retention/trim-pace.ts";
import { type Counters, toCounters, upgradeLimits, upgradeOptions } from "../deprecated.ts";
import type { Log } from "../logger.ts";
import { BootError, retryUnanswered } from "../nats/api.ts";
import { type NatsConnections, unguarded } from "../nats/connection/connection.ts";
import { type NatsJetStream, openJetStream } from "../nats/jetstream.ts";
import { serviceBusStream } from "../nats/provision/specs.ts";
import { NatsReplies } from "../nats/replies.ts";
import { RollbackGuard } from "../nats/rollback.ts";
import { NatsRpc } from "../nats/rpc.ts";
import { readStorage } from "../nats/storage-report.ts";
import type { Protocol } from "../server/protocol.ts";
import { byProtocolHeader } from "../server/protocol-header.ts";
import { type Listening, type ListenOptions, Server } from "../server/server.ts";
import type { ServiceBusAdministration } from "../servicebus/administration.ts";
import { type Authorize, type Identity, identify } from "../servicebus/auth/identities.ts";
import { isEmulatorKey, type SharedAccessKey } from "../servicebus/auth/sas.ts";
import type { EntityStatus } from "../servicebus/entities/counts.ts";
import type { EntityFile } from "../servicebus/entities/file.ts";
import { ServiceBus } from "../servicebus/service-bus.ts";
import { withCreated } from "./created-virtual-hosts.ts";
import {
  type BrokerStatistics,
  Monitor,
  Monitored,
  type StreamStatus,
  type StreamStorage,
  type VirtualHostStatus,
} from "./monitor.ts";
import { type BrokerManagement, managing, type OtherVirtualHosts, type VirtualHosts } from "./open-management.ts";
import { type CalloutOptions, openUsers } from "./open-users.ts";
import {
  closeOnFailure,
  inNamespace,
  openVirtualHost,
  type Storage,
  type VirtualHostOptions,
} from "./open-virtual-host.ts";

/** How stream and bucket are kept, and how long NATS may be unreachable. */
export interface BrokerOptions {
  /** The stream's name; `AMQP` by default. */
  readonly stream?: string;
  /** The key-value bucket's name; `amqp` by default. */
  readonly bucket?: string;
  /** Replicas of the streams and the bucket on a NATS cluster; 1 for new ones by default. Never lowered. */
  readonly replicas?: number;
  /**
   * Bytes that the message stream may take, and the Service Bus stream again; by default the account's storage. Near the limit
   * publishes are refused; nothing is dropped.
   */
  readonly maxBytes?: number;
  /** The store directory of a NATS server on this machine: publishes are refused before its disk is full. */
  readonly storeDir?: string | undefined;
  /** How much of the stream is kept after every queue is done with it, for native readers that come later; none by default. */
  readonly keep?: Keep;
  /**
   * Which names of exchanges and queues, and which routing keys, clients may use: those of the specification (`strict`, the
   * default), or any (`escaped`). All gateways on a bucket must have the same.
   */
  readonly names?: NameRule;
  /** `rabbitmq` serves the RabbitMQ features that HIP-1326 refuses, and implies escaped names. The same on all gateways. */
  readonly profile?: Profile | undefined;
  readonly domain?: string;
  /** Milliseconds that NATS may be unreachable before connections are closed; 30,000 by default. */
  readonly natsTimeout?: number;
  /** @deprecated Use `natsTimeout`. */
  readonly busTimeout?: number;
  /** Octets of publishes that JetStream has not confirmed, above which publishers are not read; 32 MiB by default. */
  readonly unconfirmed?: number;
  /** For a NATS server with `sync_interval: always`: waiting publishes are stored together, and share a disk sync. */
  readonly groupCommit?: boolean;
  /**
   * For a short-lived program that looks at a broker or works on it: it never leads and creates nothing, opens no port, and
   * is there whether a gateway runs or not. Only what changes exchanges, queues and bindings needs one.
   */
  readonly visits?: boolean;
  /** Set when reopening after a `StorageRolledBack`: any stored message may have been delivered, so all are flagged. */
  readonly afterRollback?: boolean;
  /** Observes every publish and delivery, for distributed tracing. */
  readonly tracer?: Tracer | undefined;
  readonly log: Log;
}

/** What {@link openBroker} needs. */
export interface OpenOptions extends BrokerOptions {
  /** Carries publishes, the topology and the API. */
  readonly publishing: NatsConnections["publishing"];
  /** Carries deliveries and their acknowledgements: a slow reader there must not hold up publishes. */
  readonly delivering: NatsConnections["delivering"];
  /** Who may connect; by default any client. */
  readonly auth?: AuthOptions;
  /** Required by the auth kind `users`, unless the broker only visits. */
  readonly callout?: CalloutOptions | undefined;
  /** Serves clients of Azure Service Bus too; not with the auth kind `jwt`. */
  readonly serviceBus?: ServiceBusSettings;
}

/** How clients of Azure Service Bus are served. */
export interface ServiceBusSettings {
  /** Connections to NATS of its own, as those of {@link OpenOptions}. */
  readonly publishing: NatsConnections["publishing"];
  readonly delivering: NatsConnections["delivering"];
  /** Octets of a message; the maximum of NATS counts too. */
  readonly messageSize?: number | undefined;
  /** Applied when the broker opens. Without a file, the existing entities are served. */
  readonly entities?: EntityFile;
  /** The keys with which clients sign their tokens. By default the emulator's key, accepted only from this machine. */
  readonly keys?: readonly SharedAccessKey[];
  /** An issuer whose tokens are also accepted, such as Microsoft Entra; none by default. */
  readonly tokens?: ServiceBusTokens;
}

/** Which tokens of Microsoft Entra clients of Azure Service Bus may log in with. */
export interface ServiceBusTokens extends Omit<TokenRules, "orgClaim"> {
  /** The issuer's key set: a URL or a file's path. */
  readonly keys: string;
  readonly identities: readonly Identity[];
}

/**
 * Who may connect. `none`: any client, to one flat namespace, and to `vhosts`, each a namespace of its own; `*` is every
 * name that is allowed. `jwt`: clients with a token of an issuer, to the namespace of the token's organisation; `keys` is the issuer's key set, a URL or a file's path. For logins of NATS itself see
 * `openAccounts`. `users`: the stored users, of which `users` replaces those of the previous start. `keys`: only Service Bus clients.
 */
export type AuthOptions =
  | { readonly kind: "none"; readonly vhosts?: readonly string[] | "*" }
  | { readonly kind: "users"; readonly vhosts?: readonly string[] | "*"; readonly users?: readonly User[] }
  | { readonly kind: "keys"; readonly vhosts?: readonly string[] | "*" }
  | ({ readonly kind: "jwt"; readonly keys: string } & TokenRules);

/** An open broker. */
export interface RunningBroker extends BrokerManagement {
  /** Opens a port; rejects if it is in use. */
  listen(options: ListenOptions): Promise<Listening>;
  /** AMQP of any version, for connections that come over another protocol of a port: WebSockets. */
  readonly amqp: Protocol;
  /** What its ports have accepted, refused and carried since it was opened, as plain numbers. */
  statistics(): BrokerStatistics;
  /** @deprecated Use {@link statistics}. */
  counters(): Counters;
  /**
   * Why clients cannot be served now, a line each; empty: they can. Asks JetStream for its stream and catches up with the
   * topology, for two seconds at most; calls that come together share an answer. Never rejects.
   */
  problems(): Promise<readonly string[]>;
  /** NATS is disconnected, and not only for a moment: what needs it waits until it is back, or for `natsTimeout`. */
  readonly isAway: boolean;
  /**
   * Its stream, or that of each account, and that of Azure Service Bus. Rejects where JetStream does not answer within two
   * seconds.
   */
  streams(): Promise<readonly StreamStatus[]>;
  /** Every stream of the deployment with its replicas. `account` is `/`, or one of the NATS accounts that it serves. */
  storage(account: string): Promise<readonly StreamStorage[]>;
  /**
   * The entities of Azure Service Bus with what they hold, if this gateway leads the virtual host `/`: all gateways together
   * report each once. Rejects as {@link streams}.
   */
  entities(): Promise<readonly EntityStatus[]>;
  /**
   * The virtual hosts that are open and that this gateway leads, with their queues: all gateways together report each once.
   * Rejects as {@link streams}.
   */
  led(): Promise<readonly VirtualHostStatus[]>;
  /** Stops accepting, closes every connection with 320 and `reason`, and requeues what they had not settled. */
  close(reason?: string): Promise<void>;
  /** Entities of Azure Service Bus; undefined where it is not served. */
  readonly serviceBus?: ServiceBusAdministration;
  /**
   * Resolves when the stream or the topology's bucket was deleted, or with a `StorageRolledBack` when NATS has lost data.
   * Close it, and open another one.
   * Never with NATS accounts: each is opened again by itself.
   */
  readonly lost: Promise<Error>;
}

/** Opens a broker on a NATS server. Resolves when it can serve; no port is open before {@link RunningBroker.listen}. */
export async function openBroker(given: OpenOptions): Promise<RunningBroker> {
  const options = upgradeOptions(given);
  const { log, auth = { kind: "none" } } = options;
  checkKeys(auth, options.serviceBus?.keys, log);
  const tokens = auth.kind === "jwt" ? new Tokens(await openKeys(auth.keys, { log }), auth) : undefined;
  const { lost, lose } = losing();
  const monitored = new Monitored();
  const storage = await openStorage(options, options, log, lose, { vhost: "/", monitored });
  const { virtualHost } = storage;
  const { jetstream, listener, natsTimeout } = virtualHost;
  if (tokens === undefined) {
    const opened = await closeOnFailure(withBootError(openVirtualHost(virtualHost)), jetstream);
    const close = async (): Promise<void> => {
      await opened.close();
      await jetstream.close();
    };
    const serviceBus = await closeOnFailure(openServiceBus(options, opened.virtualHost, lose), { close });
    const closeAll = async (): Promise<void> => {
      await serviceBus?.close();
      await close();
    };
    const vhosts = auth.kind === "jwt" ? [] : (auth.vhosts ?? []);
    // A visiting broker takes these settings from the gateways.
    const { names, profile, isServedElsewhere: opensOnDemand } = opened.virtualHost;
    const named = { ...storage, virtualHost: { ...virtualHost, names, profile, opensOnDemand } };
    const opening = vhosts === "*" ? openAny(named) : withBootError(openNamed(named, vhosts));
    const configured = await closeOnFailure(Promise.resolve(opening), { close: closeAll });
    const others =
      profile === "rabbitmq" && options.visits !== true
        ? withCreated(opened.virtualHost, configured, vhosts === "*" ? configured : openAny(named), log)
        : configured;
    const end = async (): Promise<void> => {
      await others.close();
      await closeAll();
    };
    const whole = { resource: opened, leave: () => undefined };
    const virtualHosts: VirtualHosts = {
      names: async () => ["/", ...(await others.names())],
      find: (name) => (name === "/" ? whole : others.find(name)),
    };
    const root = opened.virtualHost;
    const parts = { storage: named, root, virtualHosts, api: options.publishing, callout: options.callout };
    const logins =
      auth.kind === "users"
        ? await closeOnFailure(withBootError(openUsers({ ...parts, configured: auth.users ?? [] })), { close: end })
        : undefined;
    const authenticator =
      auth.kind === "none" ? new AnonymousAuthenticator(root, others.find) : (logins?.authenticator ?? keysOnly(root));
    return toRunningBroker({
      authenticator,
      log,
      lost,
      virtualHosts,
      users: logins?.users,
      close: async () => {
        await logins?.close();
        await end();
      },
      serviceBus,
      monitored,
      profile: options.profile,
    });
  }
  // This one has no clients: it trims the stream, which all tenants share. A tenant's is opened when its first user logs in.
  const leading = await closeOnFailure(withBootError(openVirtualHost(virtualHost)), jetstream);
  const health = new Health(log, natsTimeout);
  listener.join(health);
  const authenticator = new JwtAuthenticator(tokens, (namespace) => openTenant(storage, namespace), health);
  const virtualHosts: VirtualHosts = {
    names: async () => union(authenticator.organisations, await namesInUse(jetstream)),
    find: (name) => {
      const namespace = toNamespace(name);
      return namespace === undefined ? undefined : authenticator.use(namespace);
    },
  };
  const close = async (): Promise<void> => {
    listener.leave(health);
    await authenticator.close();
    await leading.close();
    await jetstream.close();
  };
  return toRunningBroker({ authenticator, log, lost, virtualHosts, close, monitored, profile: options.profile });
}

/** Service Bus keys protect nothing if they are well known, and no topic if other clients need no login. */
function checkKeys({ kind }: AuthOptions, keys: readonly SharedAccessKey[] | undefined, log: Log): void {
  const areSecret = keys !== undefined && !keys.some(isEmulatorKey);
  if (kind === "keys" && !areSecret)
    throw new BootError(
      "the emulator's well-known key would admit anybody: replace it in AMQP_SERVICEBUS_KEYS, or set AMQP_ALLOW_ANONYMOUS=1",
    );
  if (kind === "none" && areSecret)
    log.warn(
      {},
      "a client without a key can send to a Service Bus topic through the exchange of the same name: set AMQP_USER, or AMQP_AUTH=keys",
    );
}

/** The virtual hosts that have queues, whether they are open or not. */
async function namesInUse(jetstream: NatsJetStream): Promise<readonly string[]> {
  const consumers = await jetstream.queueConsumers();
  return consumers.flatMap(({ queue }) => (queue.includes("@") ? [toName(queue.slice(0, queue.indexOf("@")))] : []));
}

function union(...names: readonly (readonly string[])[]): readonly string[] {
  return [...new Set(names.flat())].sort();
}

/** Virtual hosts of any name, each open while it is in use. */
function openAny(storage: Storage): OtherVirtualHosts {
  const opened = new RefCounted<Tenant>(LINGER);
  return {
    names: async () => union(opened.keys, await namesInUse(storage.virtualHost.jetstream)),
    find: (name) => {
      const namespace = toNamespace(name, storage.virtualHost.profile);
      return namespace === undefined ? undefined : opened.use(name, () => openTenant(storage, namespace));
    },
    close: () => opened.close(),
  };
}

/** The virtual hosts that the operator configured. */
async function openNamed(storage: Storage, names: readonly string[]): Promise<OtherVirtualHosts> {
  const opened = new Map<string, Tenant>();
  for (const name of names) {
    const namespace = toNamespace(name, storage.virtualHost.profile);
    if (namespace === undefined)
      throw new BootError(`'${name}' is no name of a virtual host; use 1 to 63 of A-Z a-z 0-9 _ -`);
    opened.set(name, await openTenant(storage, namespace));
  }
  return {
    names: async () => names,
    find: (name) => {
      const resource = opened.get(name);
      return resource === undefined ? undefined : { resource, leave: () => undefined };
    },
    close: async () => {
      await Promise.all([...opened.values()].map((other) => other.close()));
    },
  };
}

async function openServiceBus(
  { serviceBus, ...options }: OpenOptions,
  virtualHost: LocalVirtualHost,
  rolledBack: (error: Error) => void,
): Promise<ServiceBus | undefined> {
  if (serviceBus === undefined) return undefined;
  const {
    stream = "AMQP",
    bucket = "amqp",
    natsTimeout = 30_000,
    replicas,
    domain,
    groupCommit,
    visits,
    log,
  } = options;
  const { keys, tokens, ...others } = serviceBus;
  const opened = await ServiceBus.open({
    ...others,
    rolledBack,
    keys,
    identify: tokens === undefined ? undefined : await openIdentities(tokens, log),
    virtualHost,
    stream: serviceBusStream(stream),
    owner: { stream, bucket },
    maxBytes: options.maxBytes,
    storeDir: options.storeDir,
    groupCommit,
    visits,
    natsTimeout,
    replicas,
    domain,
    log,
  });
  virtualHost.declared = (exchange) => opened.exchangeDeclared(exchange);
  return opened;
}

async function openIdentities({ keys, identities, ...rules }: ServiceBusTokens, log: Log): Promise<Authorize> {
  const keySet = await openKeys(keys, { log });
  return identify((token) => verify(token, keySet, rules), identities);
}

/** A tenant's virtual host, on its part of the stream and the bucket. */
async function openTenant(storage: Storage, namespace: Namespace): Promise<Tenant> {
  const options = inNamespace(storage, namespace);
  const { log } = options;
  const { virtualHost, close } = await openVirtualHost(options);
  log.info({}, "virtual host opened");
  return {
    virtualHost,
    get holdsTransient() {
      return virtualHost.holdsTransient;
    },
    close: async () => {
      await close();
      log.info({}, "virtual host closed: it has no connections");
    },
  };
}

/**
 * @param lose called when the topology cannot be followed any more
 * @param named the root virtual host's name, and the registry that lists it while it is open
 */
export async function openStorage(
  options: BrokerOptions & Pick<OpenOptions, "serviceBus">,
  { publishing, delivering }: Omit<NatsConnections, "api">,
  log: Log,
  lose: (error: Error) => void,
  { vhost, monitored }: Pick<VirtualHostOptions, "vhost" | "monitored">,
): Promise<Storage> {
  const { stream = "AMQP", bucket: bucketName = "amqp", natsTimeout = 30_000 } = options;
  const { replicas, maxBytes, keep, domain, unconfirmed, visits } = options;
  const listener = new JetStreamListeners();
  const guard = new RollbackGuard({
    connection: unguarded(publishing),
    stream,
    bucket: bucketName,
    domain,
    rolledBack: lose,
    log,
  });
  const streamOptions = {
    rollback: guard,
    stream,
    root: ROOT,
    bucket: bucketName,
    replicas,
    maxBytes,
    storeDir: options.storeDir,
    domain,
    unconfirmed,
    natsTimeout,
    visits,
    allowsLargeProperties: options.profile === "rabbitmq",
    hasServiceBus: options.serviceBus !== undefined,
    groupCommit: options.groupCommit,
    latencies: monitored.latencies,
    log,
  };
  const jetstream = await openJetStream({ publishing, delivering, ...streamOptions, listener, lost: lose });
  const opening = retryUnanswered(
    () =>
      openBucket(publishing, {
        name: bucketName,
        provision: false,
        domain,
        send: (...request) => jetstream.request(...request),
      }),
    natsTimeout,
    log,
  );
  const bucket = await closeOnFailure(opening, jetstream);
  monitored.storage.set(vhost, () => readStorage(publishing, { stream, bucket: bucketName }, domain));
  const rpc = (within?: string): NatsRpc => new NatsRpc(publishing, bucketName, within);
  const replies = (within?: string): NatsReplies => new NatsReplies(publishing, bucketName, within);
  const virtualHost = {
    vhost,
    stream,
    monitored,
    root: ROOT,
    jetstream,
    trim: visits === true ? undefined : { stream: jetstream, keep },
    bucket,
    rpc: rpc(),
    replies: replies(),
    names: options.names,
    profile: options.profile,
    visits,
    tracer: options.tracer,
    log,
    witness: guard,
    flaggedUpTo: options.afterRollback === true ? await closeOnFailure(jetstream.lastSequence(), jetstream) : 0,
    // After a restart the watch of the bucket can notice the loss before the guard does.
    lost: (error: Error) =>
      error instanceof BucketRolledBack || (guard.isChecking && !publishing.isClosed())
        ? guard.trip(error.message)
        : lose(error),
    listener,
    natsTimeout,
  };
  return { virtualHost, streamOptions, bucketName, rpc, replies };
}

/** The components behind a broker's listeners. */
export interface Opened {
  readonly profile?: Profile | undefined;
  readonly authenticator: Authenticator;
  readonly users?: Users | undefined;
  readonly log: Log;
  readonly lost: Promise<Error>;
  close(): Promise<void>;
  readonly serviceBus?: ServiceBus | undefined;
  readonly virtualHosts: VirtualHosts;
  readonly monitored: Monitored;
}

export function toRunningBroker(opened: Opened): RunningBroker {
  const { authenticator, log, lost, serviceBus, virtualHosts, monitored } = opened;
  const protocols = { amqp091, amqp10: amqp10(serviceBus) };
  const server = new Server({ protocols, authenticator, log, profile: opened.profile });
  const monitor = new Monitor(server, monitored, serviceBus);
  return {
    ...managing(virtualHosts, server, opened.users),
    amqp: byProtocolHeader(protocols),
    listen: (options) => server.listen({ ...options, limits: upgradeLimits(options.limits) }),
    counters: () => toCounters(monitor.statistics()),
    statistics: () => monitor.statistics(),
    problems: () => monitor.problems(),
    get isAway() {
      return monitor.isAway;
    },
    streams: () => monitor.streams(),
    storage: (account) => monitor.storage(account),
    entities: () => monitor.entities(),
    led: () => monitor.led(),
    lost,
    ...(serviceBus !== undefined && { serviceBus: serviceBus.administration }),
    close: async (reason = "the broker is stopping") => {
      await server.close(reason);
      await opened.close();
    },
  };
}

/** Turns a timeout into one line for the operator who starts it. */
export async function withBootError<T>(opening: Promise<T>): Promise<T> {
  try {
    return await opening;
  } catch (error) {
    if (error instanceof SettingsMismatch) throw new BootError(error.message, { cause: error });
    throw isUnanswered(error) ? toBootError(error) : error;
  }
}

/** JetStream answered a moment ago, when the stream was opened: it went away, or is slower than leases are. */
function toBootError(error: JetStreamFailure): BootError {
  const what = error instanceof Error ? error.message : "JetStream does not answer";
  const remedy = "see the log of the replica that leads, and whether NATS answers within a second; then start again";
  return new BootError(`${what}: ${remedy}`, { cause: error });
}

/** A promise of why the broker cannot go on, and the function that resolves it. */
export function losing(): { readonly lost: Promise<Error>; readonly lose: (error: Error) => void } {
  let lose: (error: Error) => void = () => undefined;
  const lost = new Promise<Error>((resolve) => {
    lose = resolve;
  });
  return { lost, lose };
}
