// Three real nats-servers in one cluster on loopback: routes, JetStream, a store for each; any of them can be killed
// and started again on its ports and store. The tests of this folder kill leaders, so it also finds them and waits
// until the cluster is whole.
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { type LinkCut, Network, type Partition } from "../faults/network.ts";
import { freePorts } from "../free-ports.ts";
import { endProcess, exited, own, removeFolder, temporaryFolder } from "../owned.ts";
import { PATIENCE } from "../patience.ts";

const SERVERS = 3;

/** A server of the cluster, running or not. */
export interface ClusterServer {
  /** As JetStream names it where it says who leads. */
  readonly name: string;
  readonly url: string;
  readonly port: number;
  readonly storeDir: string;
  readonly pid: number;
  readonly running: boolean;
  /** The names of the clients that are connected to it, except the brief probes of gateways. */
  clients(): Promise<readonly string[]>;
  /** The name of the server that hands out changes of streams and consumers. */
  metaLeader(): Promise<string | undefined>;
  /** Whether all its streams and consumers are current. */
  isHealthy(): Promise<boolean>;
  /** What its own copy of a stream has, whoever leads. */
  copy(stream: string): Promise<Copy>;
  /** SIGKILL by default; resolves when it is dead. */
  kill(signal?: NodeJS.Signals): Promise<void>;
  /** Starts it on its old ports and store. */
  start(): Promise<void>;
  /** Stands still, its connections open, until {@link resume}. */
  freeze(): void;
  resume(): void;
}

/** One server's copy of a stream. */
export interface Copy {
  readonly messages: number;
  readonly lastSequence: number;
}

/** A Raft group as its leader describes it. */
export interface Group {
  /** Undefined while there is none. */
  readonly leader: string | undefined;
  /** Whether every other member has all that the leader has. */
  readonly whole: boolean;
  readonly replicas: number;
}

/** The configuration that {@link NatsCluster.moveMetaLeader} needs. */
export const SYSTEM_ACCOUNT = "accounts { $SYS { users: [{ user: sys, password: p }] } }";

export interface ClusterOptions {
  /** Three by default. Each server has its name as a tag. */
  readonly size?: number;
  /** Routes and `urls` go through proxies, for {@link NatsCluster.isolate}. */
  readonly partitionable?: boolean;
  /** Of JetStream, beside its store: `sync_interval`. */
  readonly jetstream?: string;
  /** Lines of configuration: accounts. */
  readonly conf?: string;
  /** Of the account whose streams are looked at. */
  readonly login?: { readonly user: string; readonly pass: string };
}

interface Info {
  readonly config?: { readonly num_replicas?: number };
  readonly cluster?: {
    readonly leader?: string;
    readonly replicas?: readonly { readonly current: boolean; readonly offline?: boolean }[];
  };
}

export class NatsCluster {
  readonly servers: readonly ClusterServer[];
  readonly #folder: string;
  #network: Network | undefined;
  #connection: NatsConnection | undefined;

  private constructor(servers: readonly ClusterServer[], folder: string) {
    this.servers = servers;
    this.#folder = folder;
  }

  /** Starts all of them and waits until JetStream answers. */
  static async start(options: ClusterOptions = {}): Promise<NatsCluster> {
    const folder = temporaryFolder("nats-cluster");
    const { size = SERVERS } = options;
    const free = await freePorts(size * 4);
    const ports = Array.from({ length: size }, (_, at): Ports => {
      const [route = 0, client = 0, monitor = 0, unused = 0] = free.slice(at * 4);
      return { route, client, monitor, unused };
    });
    const network = options.partitionable === true ? await Network.start(ports) : undefined;
    const servers = ports.map((own, at) => {
      const routes = network?.routePorts(at) ?? ports.map(({ route }) => route);
      return new Server(folder, `n${at + 1}`, routes.map(toUrl), options, own);
    });
    const cluster = new NatsCluster(servers, folder);
    cluster.#network = network;
    await Promise.all(servers.map((server) => server.start()));
    cluster.#connection = await connect({
      ...options.login,
      servers: servers.map(({ url }) => url),
      maxReconnectAttempts: -1,
      reconnectTimeWait: 50,
      reconnectJitter: 10,
    });
    // Answers once the servers have agreed on who leads them.
    await cluster.until("JetStream answers", async () => (await cluster.ask<object>("INFO")) !== undefined);
    return cluster;
  }

  /** `NATS_URL` of the whole cluster. */
  get urls(): string {
    return (this.#network?.clientPorts ?? this.servers.map(({ port }) => port)).map(toUrl).join(",");
  }

  /** Cuts a server off from all peers but `except`, until {@link heal}. */
  isolate(server: ClusterServer, partition: Partition, except?: ClusterServer): void {
    if (this.#network === undefined) throw new Error("start the cluster with `partitionable`");
    this.#network.isolate(this.servers.indexOf(server), partition, except && this.servers.indexOf(except));
  }

  /** Breaks the link between two servers, until {@link heal}. */
  cutLink(one: ClusterServer, other: ClusterServer, partition: LinkCut = "routes"): void {
    if (this.#network === undefined) throw new Error("start the cluster with `partitionable`");
    this.#network.cutLink(this.servers.indexOf(one), this.servers.indexOf(other), partition);
  }

  heal(): void {
    this.#network?.heal();
  }

  server(name: string): ClusterServer {
    const found = this.servers.find((server) => server.name === name);
    if (found === undefined) throw new Error(`no server of this cluster is called ${name}`);
    return found;
  }

  stream(name: string): Promise<Group> {
    return this.#group(`STREAM.INFO.${name}`);
  }

  consumer(stream: string, name: string): Promise<Group> {
    return this.#group(`CONSUMER.INFO.${stream}.${name}`);
  }

  /** Has the group led by another server, in order: no crash. `to`: the one that is to lead it. */
  async stepDown(stream: string, consumer?: string, to?: string): Promise<void> {
    const verb = consumer === undefined ? `STREAM.LEADER.STEPDOWN.${stream}` : "CONSUMER.LEADER.STEPDOWN";
    const body = to === undefined ? "" : JSON.stringify({ placement: { preferred: to } });
    await this.ask(consumer === undefined ? verb : `${verb}.${stream}.${consumer}`, body);
  }

  /** Makes a server the leader of a stream, or of one of its consumers. */
  async moveLeader(to: string, stream: string, consumer?: string): Promise<void> {
    const { name } = this.server(to);
    await this.until(`${name} leads ${consumer ?? stream}`, async () => {
      const { leader } = await (consumer === undefined ? this.stream(stream) : this.consumer(stream, consumer));
      if (leader !== undefined && leader !== name) await this.stepDown(stream, consumer, name);
      return leader === name;
    });
  }

  /** Makes a server the leader of the whole cluster, which hands out changes of streams and consumers. */
  async moveMetaLeader(to: string): Promise<void> {
    const server = this.server(to);
    const system = await connect({ servers: server.url, user: "sys", pass: "p" });
    await this.until(`${to} leads the cluster`, async () => {
      if ((await server.metaLeader()) === to) return true;
      const placement = JSON.stringify({ placement: { preferred: to } });
      await system.request("$JS.API.META.LEADER.STEPDOWN", placement).catch(() => undefined);
      return false;
    }).finally(() => system.close());
  }

  /**
   * Waits until each stream and all of its consumers have a leader and every member is up to date; milliseconds that
   * took. Killing another server before that is killing two.
   */
  async whole(streams: readonly string[]): Promise<number> {
    const began = performance.now();
    const groups: [stream: string, consumer?: string][] = [];
    for (const stream of streams) {
      await this.until(`${stream} is whole`, async () => (await this.stream(stream)).whole);
      const names = await this.ask<{ readonly consumers: readonly string[] | null }>(`CONSUMER.NAMES.${stream}`);
      groups.push(...(names?.consumers ?? []).map((name) => [stream, name] as [string, string]));
    }
    for (const [stream, consumer] of groups) {
      await this.until(`${stream} ${consumer ?? ""} is whole`, async () => {
        if (consumer === undefined) return true;
        const { leader, whole, replicas } = await this.consumer(stream, consumer);
        // Replicas 0: it is gone meanwhile; 1: somebody's watch.
        return replicas < 2 || (leader !== undefined && whole);
      });
    }
    return performance.now() - began;
  }

  /** What an operator waits for before the next server stops. */
  async healthy(): Promise<void> {
    for (const server of this.servers) await this.until(`${server.name} is healthy`, () => server.isHealthy());
  }

  /** One request to JetStream's API; undefined where nobody answers within half a second. */
  async ask<T>(verb: string, body = ""): Promise<T | undefined> {
    try {
      const answer = await this.connection.request(`$JS.API.${verb}`, body, { timeout: 500 });
      const said = answer.json<T & { error?: object }>();
      return said.error === undefined ? said : undefined;
    } catch {
      return undefined;
    }
  }

  /** A connection of this class's own: to whichever server runs. */
  get connection(): NatsConnection {
    if (this.#connection === undefined) throw new Error("the cluster is not started");
    return this.#connection;
  }

  /** Moves {@link connection} to a server that the test does not break. */
  async observeFrom({ name, url }: ClusterServer): Promise<void> {
    const { connection } = this;
    if (connection.info?.server_name === name) return;
    connection.setServers([url]);
    await connection.reconnect();
    await this.until(`${name} answers`, async () => (await this.ask<object>("INFO")) !== undefined);
  }

  async until(what: string, holds: () => Promise<boolean>): Promise<void> {
    for (const end = performance.now() + PATIENCE; !(await holds()); await sleep(50)) {
      if (performance.now() > end) throw new Error(`not within ${PATIENCE} ms: ${what}`);
    }
  }

  async stop(): Promise<void> {
    await this.#connection?.close();
    await Promise.all(this.servers.map((server) => server.kill()));
    await this.#network?.close();
    removeFolder(this.#folder);
  }

  async #group(verb: string): Promise<Group> {
    const info = await this.ask<Info>(verb);
    const members = info?.cluster?.replicas ?? [];
    const whole =
      members.length === SERVERS - 1 && members.every(({ current, offline }) => current && offline !== true);
    return { leader: info?.cluster?.leader, whole, replicas: info === undefined ? 0 : members.length + 1 };
  }
}

interface Ports {
  readonly route: number;
  readonly client: number;
  readonly monitor: number;
  /** Advertised to the peers, so that no discovered route bypasses the proxies. */
  readonly unused: number;
}

function toUrl(port: number): string {
  return `nats://127.0.0.1:${port}`;
}

class Server implements ClusterServer {
  readonly name: string;
  readonly port: number;
  readonly storeDir: string;
  readonly #folder: string;
  readonly #configuration: string;
  readonly #monitor: string;
  readonly #login: ClusterOptions["login"];
  #child: ChildProcess | undefined;

  constructor(folder: string, name: string, routes: readonly string[], options: ClusterOptions, ports: Ports) {
    this.name = name;
    this.#login = options.login;
    this.port = ports.client;
    this.#monitor = `http://127.0.0.1:${ports.monitor}`;
    this.#folder = folder;
    this.storeDir = join(folder, name);
    this.#configuration = join(folder, `${name}.conf`);
    const hidden = options.partitionable ? `, no_advertise: true, advertise: "127.0.0.1:${ports.unused}"` : "";
    writeFileSync(
      this.#configuration,
      `server_name: ${name}
server_tags: [${name}]
host: 127.0.0.1
port: ${ports.client}
http: 127.0.0.1:${ports.monitor}
lame_duck_grace_period: 2s
lame_duck_duration: 30s
jetstream {
  store_dir: ${JSON.stringify(this.storeDir)}
  ${options.jetstream ?? ""}
}
cluster { name: amqp, host: 127.0.0.1, port: ${ports.route}, routes: [${routes.join(", ")}]${hidden} }
${options.conf ?? ""}
`,
    );
  }

  get url(): string {
    return toUrl(this.port);
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  get running(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  async clients(): Promise<readonly string[]> {
    if (!this.running) return [];
    const answer = await fetch(`${this.#monitor}/connz`);
    const { connections } = (await answer.json()) as { connections: { name?: string }[] };
    return connections.map(({ name = "" }) => name).filter((name) => name !== "amqp-gateway probe");
  }

  async kill(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    if (this.#child === undefined) return;
    if (signal === "SIGKILL") this.#child.kill(signal);
    else await endProcess(this.#child, signal);
    await exited(this.#child);
  }

  freeze(): void {
    this.#child?.kill("SIGSTOP");
  }

  resume(): void {
    this.#child?.kill("SIGCONT");
  }

  async metaLeader(): Promise<string | undefined> {
    const answer = (await (await fetch(`${this.#monitor}/jsz`)).json()) as { meta_cluster?: { leader?: string } };
    return answer.meta_cluster?.leader;
  }

  async isHealthy(): Promise<boolean> {
    const { status } = (await (await fetch(`${this.#monitor}/healthz`)).json()) as { status: string };
    return status === "ok";
  }

  async copy(stream: string): Promise<Copy> {
    const answer = await fetch(`${this.#monitor}/jsz?streams=true&accounts=true`);
    const { account_details } = (await answer.json()) as {
      account_details?: { stream_detail?: { name: string; state: { messages: number; last_seq: number } }[] }[];
    };
    const found = (account_details ?? []).flatMap(({ stream_detail = [] }) => stream_detail);
    const { messages = 0, last_seq = 0 } = found.find(({ name }) => name === stream)?.state ?? {};
    return { messages, lastSequence: last_seq };
  }

  async start(): Promise<void> {
    await this.kill();
    const log = join(this.#folder, `${this.name}.log`);
    const child = spawn(binary(), ["-c", this.#configuration, "-l", log], { stdio: "ignore" });
    own(child);
    this.#child = child;
    for (const end = performance.now() + PATIENCE; ; await sleep(20)) {
      if (!this.running || performance.now() > end) {
        const lines = existsSync(log) ? readFileSync(log, "utf8").trim().split("\n") : [];
        throw new Error(`${this.name} does not start:\n${lines.slice(-3).join("\n")}`);
      }
      const connection = await connect({
        ...this.#login,
        servers: this.url,
        reconnect: false,
        timeout: 500,
      }).catch(() => undefined);
      if (connection === undefined) continue;
      await connection.close();
      return;
    }
  }
}

function binary(): string {
  // A cluster may be older than the embedded server has to be.
  const path = process.env.NATS_CLUSTER_BIN ?? process.env.NATS_SERVER_BIN;
  if (path === undefined || !existsSync(path)) {
    throw new Error("NATS_SERVER_BIN does not name a nats-server; `npm test` sets it");
  }
  return path;
}
