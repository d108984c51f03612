// Starts, stops, freezes and kills whole gateways, and keeps the record of one run.

import type { Disturbance } from "@amqp/harness/laws/conservation.ts";
import { emptyHistory, type Fault, type History } from "@amqp/harness/laws/history.ts";
import { streamParts } from "../../../core/src/host/gateway-options.ts";
import { newBudgets } from "../../../core/src/host/local-gateway.ts";
import { type TenantScope, toTenantScope } from "../../../core/src/storage/tenant.ts";
import {
  inNamespace,
  type OpenVirtualHost,
  openVirtualHost,
  type Storage,
  type VirtualHostOptions,
} from "../../src/boot/open-virtual-host.ts";
import { jetstreamOf } from "./nats/jetstream.ts";
import { Link, NATS_TIMEOUT_MS } from "./nats/link.ts";
import { bucketOf, rpcOf } from "./nats/peers.ts";
import { Nats } from "./nats/server.ts";
import { at, freeze, sleep, time } from "./time.ts";

export const EXCHANGE = "amq.topic";

export interface Settings
  extends Pick<
    VirtualHostOptions,
    "profile" | "replicatesClassicQueues" | "keepsClassicConsumers" | "checkpointsQuorumQueues" | "flaggedUpTo"
  > {
  readonly isBehindLeaf?: boolean;
  /** How long an outage lasts before the gateway closes its ports. */
  readonly natsTimeout?: number;
  readonly servers?: number;
  readonly tenants?: readonly string[];
}

/** What a run has logged, and the laws that it has broken. */
export const record = { lines: [] as string[], violations: [] as string[] };
export const note = (text: string) => void record.lines.push(`${(time.now / 1_000).toFixed(4)} ${text}`);

export function violate(text: string) {
  note(`VIOLATION ${text}`);
  record.violations.push(text);
}

/** Errors of these classes are no answer to a failure of NATS. */
export function reportBug(error: unknown) {
  if (error instanceof TypeError || error instanceof RangeError || error instanceof ReferenceError)
    violate(`a bug: ${error.stack}`);
}

export class Gateway {
  readonly number: number;
  readonly link: Link;
  readonly jetstream: ReturnType<typeof jetstreamOf>;
  readonly hosts = new Map<string, OpenVirtualHost>();
  readonly connections = new Set<{ lose(): Promise<unknown> }>();
  readonly #site: Site;
  #isStopping = false;

  constructor(site: Site, number: number) {
    this.#site = site;
    this.number = number;
    this.link = new Link();
    this.jetstream = jetstreamOf(site.nats, this.link, site.settings.isBehindLeaf);
    site.nats.links.push(this.link);
  }

  /** Runs the work in the gateway's process. It never settles if that dies. */
  run<T>(work: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve) => at(time.now + 0.01, () => resolve(work()), this.link.process));
  }

  async open({ tenants = [], ...settings }: Settings) {
    const { link, jetstream } = this;
    const { nats } = this.#site;
    const line = ({ err, queue = "", vhost = "" }: { err?: unknown; queue?: string; vhost?: string }, text: string) => {
      reportBug(err);
      note(`g${this.number} logs: ${text} ${vhost} ${queue}`);
      if (text.includes("this is a bug")) violate(text);
      if (text.startsWith("the gateway's lease lapsed"))
        this.#site.faults.push({ kind: "lease-lapsed", target: this.number, from: time.now, until: time.now });
    };
    const log = { debug: line, info: line, warn: line, error: line };
    const replies = { serve: () => () => undefined, send: () => undefined, ask: async () => false };
    const whole: VirtualHostOptions = {
      root: "amqp",
      vhost: "/",
      stream: "AMQP",
      profile: "rabbitmq",
      natsTimeout: NATS_TIMEOUT_MS,
      ...settings,
      listener: link.listener,
      jetstream,
      trim: { stream: jetstream, keep: undefined },
      bucket: bucketOf(nats, link),
      rpc: rpcOf(nats, link),
      replies,
      usedHeapBytes: () => this.#site.heapMib() * 2 ** 20,
      budgets: newBudgets(),
      ...streamParts(jetstream, log),
      // Cast: a partial model; the simulation runs outside vitest, which checks fakes.
      monitored: { add: () => () => undefined } as unknown as VirtualHostOptions["monitored"],
      log,
      lost: (error) => violate(`the topology is lost: ${error.message}`),
    };
    // Opening the real stream reads its state, which sets its clock.
    await jetstream.streamState();
    const root = await openVirtualHost(whole);
    this.hosts.set("/", root);
    root.health.join({
      blocked: () => undefined,
      writable: () => undefined,
      closing: () => void this.#loseConnections(),
      serving: () => this.#isStopping || this.#site.gateways.push(this),
    });
    for (const name of tenants) {
      const namespace = toTenantScope(name) as TenantScope;
      const { tenantLeases, purgeFence, gatewayLeases, leaseWatch } = root.virtualHost;
      const storage = {
        virtualHost: whole,
        rpc: () => rpcOf(nats, link),
        replies: () => replies,
        // Cast: a partial model; the simulation runs outside vitest, which checks fakes.
      } as unknown as Storage;
      const shared = {
        leases: tenantLeases.within(namespace.keyPrefix),
        purgeFence: purgeFence.within(namespace.consumerPrefix),
        gatewayLeases,
        leaseWatch,
      };
      this.hosts.set(name, await openVirtualHost({ ...inNamespace(storage, namespace), ...shared }));
    }
  }

  kill() {
    void this.#site.during("gateway-kill", this.number, async () => undefined);
    this.link.end();
    void this.#loseConnections();
  }

  /** Resolves to the timers that the closed gateways have left, if the process lives on for that long. */
  async stop(lingerMs = 0) {
    this.#isStopping = true;
    await this.#site.during("gateway-restart", this.number, async () => {
      await Promise.race([this.#loseConnections(), sleep(5_000)]);
      for (const host of [...this.hosts.values()].reverse()) await this.run(() => host.close());
    });
    await sleep(lingerMs);
    this.link.end();
    return [...this.link.process.timers];
  }

  freeze(ms: number) {
    return this.#site.during("gateway-stop", this.number, () => freeze(this.link.process, ms));
  }

  #loseConnections() {
    this.#site.gateways = this.#site.gateways.filter((each) => each !== this);
    return Promise.all([...this.connections].map((connection) => connection.lose()));
  }
}

export class Site {
  readonly nats: Nats;
  readonly faults: Fault[] = [];
  /** The faults that only the law of conservation takes into account. */
  readonly disturbances: Disturbance[] = [];
  /** The ids of the messages that the neighbour has deleted. */
  readonly deleted = new Set<string>();
  /** By virtual host. */
  readonly histories = new Map<string, History>();
  /** Those that accept clients. */
  gateways: Gateway[] = [];
  /** The number of gateways that are starting. */
  starting = 0;
  /** Of the gateways that start from now on. */
  settings: Settings;
  /** The size to which the next message's body is padded. */
  bodyBytes = () => 0;
  /** The size of a gateway's heap at the next renewal of a lease. */
  heapMib = () => 0;
  /** The next message's own time to live, in milliseconds. */
  expiration: () => number | undefined = () => undefined;
  #lastNumber = 0;

  constructor(settings: Settings = {}) {
    this.settings = settings;
    this.nats = new Nats(settings.servers ?? 1);
    for (const vhost of ["/", ...(settings.tenants ?? [])])
      this.histories.set(vhost, {
        ...emptyHistory({ [EXCHANGE]: "topic" }),
        faults: this.faults,
        deleted: this.deleted,
      });
  }

  nextNumber() {
    return ++this.#lastNumber;
  }

  /** Whether the bucket has the queue's record, and no deletion has begun. */
  hasQueue(name: string, vhost = "/") {
    const entry = this.nats.entries.get(`${vhost === "/" ? "" : `o.${vhost}.`}q.${name}`);
    return `${Buffer.from(entry?.value ?? [])}`.includes('"ready"');
  }

  /** Records the start of a disturbance. */
  disturb(kind: Disturbance["kind"]) {
    const disturbance = { kind, target: -1, from: time.now, until: Number.POSITIVE_INFINITY };
    this.disturbances.push(disturbance);
    return disturbance;
  }

  setFull(isFull: boolean) {
    this.nats.isFull = isFull;
    for (const each of this.disturbances) if (each.kind === "storage-full") each.until = Math.min(each.until, time.now);
    if (isFull) this.disturb("storage-full");
  }

  async start() {
    const gateway = new Gateway(this, this.nextNumber());
    this.starting++;
    await gateway.run(() => gateway.open(this.settings));
    this.starting--;
    this.gateways.push(gateway);
    return gateway;
  }

  /** Records a fault for the laws. */
  async during(kind: Fault["kind"], target: number, work: () => Promise<unknown>) {
    const fault = { kind, target, from: time.now, until: Number.POSITIVE_INFINITY };
    note(`FAULT ${kind} ${target < 0 ? "" : `g${target}`}`);
    this.faults.push(fault);
    await work();
    fault.until = time.now;
  }
}
