// The reference deployment, started from the files in deploy/production without a container engine. Only addresses and
// the store's folder differ, and each process sees only the secrets that compose.yaml gives it.
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { parse } from "yaml";
import { freePorts } from "../harness/free-ports.ts";
import { BIN, type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { endProcess, own, temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";

const SOURCE = fileURLToPath(new URL("../../deploy/production", import.meta.url));
const { services } = parse(readFileSync(join(SOURCE, "compose.yaml"), "utf8"), { merge: true });

export const LOGIN_FILES = { certFile: "login.pem", keyFile: "login.key" } as const;

export class Production {
  readonly folder: string = temporaryFolder("production");
  readonly servers: ChildProcess[] = [];
  readonly gateways: Gateway[] = [];
  readonly amqpPorts: readonly number[];
  readonly httpsPorts: readonly number[];
  /** Of the gateways, and of commands in their containers. */
  readonly env: Readonly<Record<string, string>>;
  readonly #natsPorts: readonly number[];
  readonly #routePorts: readonly number[];

  /** Copies the files. Nothing runs yet, and there are no secrets. */
  static async create(): Promise<Production> {
    return new Production(await freePorts(10));
  }

  private constructor(ports: readonly number[]) {
    cpSync(SOURCE, this.folder, { recursive: true, filter: (path) => basename(path) !== "secrets" });
    this.#natsPorts = ports.slice(0, 3);
    this.#routePorts = ports.slice(3, 6);
    this.amqpPorts = ports.slice(6, 8);
    this.httpsPorts = ports.slice(8);
    const urls = this.#natsPorts.map((port) => `tls://localhost:${port}`);
    this.env = { ...services["gateway-1"].environment, NATS_URL: urls.join() };
  }

  /** Returns the script's exit code. */
  createSecrets(...names: string[]): number | null {
    return spawnSync("sh", [join(this.folder, "create-secrets.sh"), ...names]).status;
  }

  read(path: string): string {
    return readFileSync(join(this.folder, path), "utf8");
  }

  passwordOf(user: string): string {
    const { users } = JSON.parse(this.read("secrets/definitions.json"));
    return users.find(({ name }: { name: string }) => name === user).password;
  }

  /** Adds a Service Bus key that can only send and receive, and returns all keys. */
  addKey(name: string): Record<string, { key: string }> {
    const keys = JSON.parse(this.read("secrets/servicebus-keys.json"));
    keys[name] = { key: crypto.randomUUID(), rights: ["Listen", "Send"] };
    writeFileSync(join(this.folder, "secrets/servicebus-keys.json"), JSON.stringify(keys));
    return keys;
  }

  /** Fills the working directory of a service with its files, where the container has them. Returns the directory. */
  mount(service: string): string {
    const { configs, secrets, working_dir: inside } = services[service];
    const cwd = join(this.folder, service);
    mkdirSync(cwd, { recursive: true });
    for (const { source, target } of configs) cpSync(join(this.folder, source), target.replace(inside, cwd));
    for (const { source, target } of secrets) cpSync(join(this.folder, "secrets", source), target.replace(inside, cwd));
    return cwd;
  }

  /** Resolves when the first server accepts the gateways' login. */
  async startServers(): Promise<void> {
    for (const index of this.#natsPorts.keys()) this.startServer(index);
    await (await until(() => this.connectNats(LOGIN_FILES).catch(() => false as const))).close();
  }

  startServer(index: number): void {
    const name = `nats-${index + 1}`;
    const { entrypoint, environment } = services[name];
    const local = {
      STORE_DIR: join(this.folder, `${name}-data`),
      CLUSTER_LISTEN: `"127.0.0.1:${this.#routePorts[index]}"`,
      ROUTES: JSON.stringify(this.#routePorts.map((each) => `nats://localhost:${each}`)),
    };
    const args = [...entrypoint.slice(1), "--addr", "127.0.0.1", "--port", `${this.#natsPorts[index]}`];
    const server = spawn(process.env.NATS_SERVER_BIN ?? "nats-server", args, {
      cwd: this.mount(name),
      env: { ...environment, ...local },
      stdio: "ignore",
    });
    own(server);
    this.servers[index] = server;
  }

  /** As `docker compose restart`. Resolves when no stream has a replica that is behind. */
  async restartServer(index: number): Promise<void> {
    const server = this.servers[index];
    if (server !== undefined) await endProcess(server, services[`nats-${index + 1}`].stop_signal);
    this.startServer(index);
    await until(() => this.#areStreamsWhole(index).catch(() => false));
  }

  /** Asks that server, so it must be up too. */
  async #areStreamsWhole(index: number): Promise<boolean> {
    const connection = await this.connectNats(LOGIN_FILES, index);
    try {
      const { streams } = await jetstreamManager(connection);
      const infos = await Promise.all((await streams.names().next()).map((name) => streams.info(name)));
      return infos.every(({ cluster }) => cluster?.leader && cluster.replicas?.every(({ current }) => current));
    } finally {
      await connection.close();
    }
  }

  async startGateway(index: number, env: Readonly<Record<string, string>> = {}, args: string[] = []): Promise<Gateway> {
    const management = ["--management-host", "127.0.0.1", "--management-tls-port", `${this.httpsPorts[index]}`];
    const gateway = await startGateway({
      program: ["env", "-C", this.mount(`gateway-${index + 1}`), process.execPath, BIN],
      args: [...management, "--host", "127.0.0.1", "--port", "none", "--tls-port", `${this.amqpPorts[index]}`, ...args],
      // The deployment's own files must satisfy the start.
      env: { AMQP_SYNC: "", AMQP_ALLOW_OPEN_NATS: "", AMQP_ALLOW_UNLIMITED_STORAGE: "", ...this.env, ...env },
    });
    this.gateways[index] = gateway;
    return gateway;
  }

  /** Connects to a server with these files of secrets/. */
  connectNats(files: Readonly<Record<string, string>>, index = 0): Promise<NatsConnection> {
    const paths = Object.entries({ caFile: "nats.pem", ...files }).map(([key, name]) => [
      key,
      join(this.folder, "secrets", name),
    ]);
    return connect({ servers: `localhost:${this.#natsPorts[index]}`, tls: Object.fromEntries(paths) });
  }
}
