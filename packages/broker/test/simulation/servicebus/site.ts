// Gateways that serve Service Bus over AMQP 1.0, on the cores of ../site.ts.
import { AnonymousAuthenticator, amqp10 } from "@amqp/protocols";
import { type NamespaceStreamsOptions, parseEntityFile, ServiceBus } from "@amqp/servicebus";
import { ConnectionRegistry } from "../../../../protocols/src/server/connection-registry.ts";
import { Connections } from "../../../../protocols/src/server/connections.ts";
import { JobWait } from "../../../../protocols/src/server/job-wait.ts";
import { DEFAULT_LIMITS } from "../../../../protocols/src/server/limits.ts";
import { LoginRateLimiter } from "../../../../protocols/src/server/login-rate-limiter.ts";
import type { OpenVirtualHost } from "../../../src/boot/open-virtual-host.ts";
import { Connection, type Link, NATS_TIMEOUT_MS } from "../nats/link.ts";
import { bucketOf } from "../nats/peers.ts";
import { type Gateway, note, reportBug, Site, violate } from "../site.ts";
import { time } from "../time.ts";
import { ModelClient } from "./nats/client.ts";
import { ModelServer } from "./nats/server.ts";

export const STORAGE_LIMIT_BYTES = 1_200_000;
/** The text of the close that an orderly stop sends. */
export const STOP_REASON = "shutdown";
const STREAM = "AMQP_SB";
/** The default of AMQP_SHUTDOWN_TIMEOUT. */
export const SHUTDOWN_TIMEOUT_MS = 5_000;

/** A client's work on a message that it has received through a gateway. */
export interface Job {
  readonly name: string;
  readonly address: string;
  /** Whether the manual promises that a stop waits for it now. */
  isAwaited(): boolean;
}

export interface BusGateway {
  readonly core: Gateway;
  readonly serviceBus: ServiceBus;
  readonly connections: Connections;
  /** Its connections to the model of NATS, without those of its core. */
  readonly natsConnections: readonly Connection[];
  /** Each ends a client's socket, when the process dies. */
  readonly sockets: Set<() => void>;
  /** It has crashed, or has begun to stop. */
  hasEnded: boolean;
  stoppedAt?: number;
  readonly jobs: Set<Job>;
}

export class BusSite {
  readonly nats = new ModelServer(STREAM);
  /** The least time that a message from NATS takes. */
  latencyMs = 0;
  readonly #site = new Site({ profile: "hip" });
  readonly #started: BusGateway[] = [];
  readonly #entities: string;

  constructor(entities: { Queues: readonly object[]; Topics: readonly object[] }) {
    this.#entities = JSON.stringify({ UserConfig: { Namespaces: [{ Name: "simulated", ...entities }] } });
  }

  get running() {
    return this.#started.filter(({ hasEnded }) => !hasEnded);
  }

  /** The gateways whose ports are open. */
  get serving() {
    return this.running.filter(({ core }) => this.#site.gateways.includes(core));
  }

  async start() {
    const core = await this.#site.start();
    const gateway = await core.run(() => this.#open(core));
    core.connections.add({ lose: () => core.run(() => gateway.connections.closeAll("NATS is unavailable")) });
    this.#started.push(gateway);
    note(`g${core.number} serves`);
    return gateway;
  }

  crash(gateway: BusGateway) {
    gateway.hasEnded = true;
    gateway.core.kill();
    for (const end of gateway.sockets) end();
  }

  /** Nothing from NATS reaches the gateway for that long, but its own requests arrive. */
  holdBack({ core: { link }, natsConnections }: BusGateway, ms: number) {
    for (const connection of [link.publishing, link.delivering, ...natsConnections]) connection.holdBack(ms);
  }

  /** The bucket refuses the writes of this gateway, or again of none, so that the gateway can hold no lease. */
  refuseLease(gateway: BusGateway | undefined) {
    this.#site.nats.refusesKey = (_, link) => link === gateway?.core.link;
  }

  /**
   * Another NATS client fills the storage so far that it takes no record of a settlement. Returns the function that
   * removes this ballast.
   */
  exhaustReserve() {
    const { stream } = this.nats;
    const data = Buffer.alloc(Math.floor(STORAGE_LIMIT_BYTES * 0.98) - stream.bytes);
    stream.publish({ subject: "amqp-sb.$ballast", head: "", data });
    // A gateway keeps to the limit only for the bytes that it knows of, and these came from another NATS client. The
    // first reading may join one that began before them.
    for (const { core, serviceBus } of this.running)
      for (const { store } of serviceBus.streams)
        void core.run(() => store.admission.readRoom().then(() => store.admission.readRoom()));
    return () => void stream.purge("amqp-sb.$ballast");
  }

  async restartNats(ms: number) {
    this.nats.restart();
    await this.#site.nats.restart(ms);
  }

  async stop(gateway: BusGateway) {
    const { core, connections, serviceBus } = gateway;
    gateway.hasEnded = true;
    gateway.stoppedAt = time.now;
    await core.run(async () => {
      await connections.stopAll(STOP_REASON, new JobWait().within(SHUTDOWN_TIMEOUT_MS));
      await connections.released();
      await serviceBus.close();
    });
    // A real gateway flushes its connections to NATS before it exits.
    await core.stop(100);
    for (const end of gateway.sockets) end();
  }

  async #open(core: Gateway): Promise<BusGateway> {
    const { virtualHost } = core.hosts.get("/") as OpenVirtualHost;
    const line = ({ err }: { err?: unknown }, text: string) => {
      reportBug(err);
      note(`g${core.number} logs: ${text} ${err ?? ""}`);
      if (text.includes("this is a bug")) violate(text);
      if (text.includes(" was deleted: ")) violate(`an entity in use is not deleted: ${text}`);
    };
    const log = { debug: () => undefined, info: line, warn: line, error: line };
    const [publishing, delivering] = [new Connection(core.link), new Connection(core.link)];
    const serviceBus = await ServiceBus.open({
      publishing: this.#connect(core.link, publishing),
      delivering: this.#connect(core.link, delivering),
      stream: STREAM,
      maxBytes: STORAGE_LIMIT_BYTES,
      natsTimeout: NATS_TIMEOUT_MS,
      entities: parseEntityFile(this.#entities),
      keys: undefined,
      hasLogins: false,
      identify: undefined,
      virtualHost,
      gateways: virtualHost.gateways,
      // No client names a namespace.
      namespaceStreams: { bucket: bucketOf(this.#site.nats, core.link) } as NamespaceStreamsOptions,
      log,
    });
    const connections = new Connections({
      protocol: amqp10(serviceBus, false, 2 ** 24),
      authenticator: new AnonymousAuthenticator(virtualHost),
      registry: new ConnectionRegistry(),
      rateLimiter: new LoginRateLimiter(0),
      limits: { ...DEFAULT_LIMITS, heartbeat: 0 },
      log: { ...log, info: log.debug },
      version: "0.0.0",
      product: "simulated",
      clusterName: () => "simulated",
    });
    const natsConnections = [publishing, delivering];
    return { core, serviceBus, connections, natsConnections, sockets: new Set(), jobs: new Set(), hasEnded: false };
  }

  #connect(link: Link, way: Connection) {
    const client = new ModelClient(this.nats, {
      isUp: () => link.isUp,
      up: (task) => way.up(task),
      down: (task) => {
        way.holdBack(this.latencyMs);
        way.down(task);
      },
    });
    link.onLoss.add(() => client.disconnected());
    link.onReturn.add(() => client.reconnected());
    return client.connection;
  }
}
