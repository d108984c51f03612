// Runs real containers with podman, which also serves Docker's API. Podman, its bridge and its mounts stay in
// namespaces of their own, which end with one process. That process also relays ports, so that the test's clients
// arrive as those of a published port do.
import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { endProcess, own, ownStop, temporaryFolder } from "../owned.ts";
import { PATIENCE, until } from "../patience.ts";
import { missing } from "../script.ts";

const NAMESPACES = ["--net", "--pid", "--mount-proc", "--fork", "--kill-child"];
/** crun and podman's default limits fail on some virtual machines, which may also lack systemd. */
const CONTAINERS_CONF = `[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
`;
/** Accepts on the servers that it is sent, which listen outside the network namespace. */
const RELAY = `
const { connect } = require("node:net");
process.on("disconnect", () => process.exit());
process.on("message", (port, server) => {
  server.on("connection", (client) => {
    const upstream = connect(port, "127.0.0.1");
    for (const [one, other] of [[client, upstream], [upstream, client]])
      one.setNoDelay().on("error", () => other.destroy()).pipe(other);
  });
  process.send("relaying");
});
process.send("started");`;
/** The shell stays as process 1, because it reaps the processes that podman leaves behind. */
const PREPARE = 'ip link set lo up && mount -t tmpfs run /run && mount -t tmpfs shm /dev/shm && "$@"; exit';

/** Why containers cannot run here. */
export function whyNoPodman(): string | undefined {
  if (spawnSync("unshare", [...NAMESPACES, "true"]).status !== 0)
    return "running containers needs root on Linux, with the right to create namespaces";
  return missing("podman", ["podman", "--version"]) ?? missing("buildah", ["buildah", "--version"]);
}

export interface ContainerOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly command?: readonly string[];
  /** Each is published on a random port. */
  readonly ports?: readonly number[];
  /** `SOURCE:TARGET`, with a volume's name or a path. */
  readonly volumes?: readonly string[];
  /** Paths in the container, and the files that are copied there before the start. */
  readonly files?: Readonly<Record<string, string>>;
}

export interface Container {
  /** A port of 127.0.0.1 that leads to the published port. */
  reach(port: number): Promise<number>;
  log(): Promise<string>;
  /** Resolves to the log once it has this text; rejects if the container ends first. */
  logged(text: string): Promise<string>;
  exec(...command: string[]): Promise<string>;
  /** Stops and removes the container, and resolves to its exit code. */
  remove(): Promise<number>;
}

interface CommandOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Runs in the machine's network instead of podman's. */
  readonly isOnline?: boolean;
}

export class Podman {
  readonly #holder: ChildProcess;
  readonly #env: NodeJS.ProcessEnv;

  static async start(): Promise<Podman> {
    const folder = temporaryFolder("podman");
    const holder = spawn("unshare", [...NAMESPACES, "sh", "-c", PREPARE, "sh", process.execPath, "-e", RELAY], {
      stdio: ["ignore", 1, 2, "ipc"],
    });
    own(holder);
    await once(holder, "message");
    const podman = new Podman(holder, folder);
    const hasOverlay = await podman.#supportsOverlay(folder);
    const storage = { driver: hasOverlay ? "overlay" : "vfs", graphroot: `${folder}/store`, runroot: `${folder}/run` };
    const lines = Object.entries(storage).map(([key, value]) => `${key} = "${value}"`);
    writeFileSync(join(folder, "storage.conf"), `[storage]\n${lines.join("\n")}\n`);
    writeFileSync(
      join(folder, "containers.conf"),
      `${CONTAINERS_CONF}[network]\nnetwork_backend = "netavark"\nnetwork_config_dir = "${folder}/networks"\n`,
    );
    ownStop(async () => {
      await podman.removeAll().catch(() => undefined);
      await endProcess(holder, "SIGKILL");
    });
    const service = ["podman", "system", "service", "--time=0", `unix://${folder}/api.sock`];
    spawn("nsenter", [...podman.#entering({}), ...service], { env: podman.#env, stdio: "ignore" });
    await until(() => existsSync(join(folder, "api.sock")));
    return podman;
  }

  private constructor(holder: ChildProcess, folder: string) {
    this.#holder = holder;
    this.#env = {
      ...process.env,
      CONTAINERS_CONF: join(folder, "containers.conf"),
      CONTAINERS_STORAGE_CONF: join(folder, "storage.conf"),
      DOCKER_HOST: `unix://${folder}/api.sock`,
      // Also where the tests themselves run in a container.
      TESTCONTAINERS_HOST_OVERRIDE: "127.0.0.1",
      TESTCONTAINERS_CONNECTION_MODE: "docker_host",
      // Ryuk's image would need a registry.
      TESTCONTAINERS_RYUK_DISABLED: "true",
      TESTCONTAINERS_CHECKS_DISABLE: "true",
    };
  }

  /**
   * Runs a program beside podman, where it finds Docker's API and the published ports. Resolves to its standard output.
   */
  async command(words: readonly string[], options: CommandOptions = {}): Promise<string> {
    return (await this.#execute(words, options)).stdout.trim();
  }

  async run(image: string, options: ContainerOptions): Promise<Container> {
    const { env = {}, command = [], ports = [], volumes = [], files = {} } = options;
    const podman = (...words: string[]): Promise<string> => this.command(["podman", ...words]);
    const flags = [
      ...Object.entries(env).map(([name, value]) => `--env=${name}=${value}`),
      ...ports.map((port) => `--publish=${port}`),
      ...volumes.map((volume) => `--volume=${volume}`),
    ];
    const id = await podman("create", "--pull=never", "--http-proxy=false", ...flags, image, ...command);
    for (const [target, source] of Object.entries(files)) {
      // As Testcontainers does, copy a whole tree, which creates the missing folders.
      const tree = temporaryFolder("files");
      cpSync(source, join(tree, target));
      const [, top = ""] = target.split("/");
      await podman("cp", "--archive=false", join(tree, top), `${id}:/`);
    }
    await podman("start", id);
    const state = (field: string): Promise<string> => podman("inspect", `--format={{.State.${field}}}`, id);
    const log = async (): Promise<string> => Object.values(await this.#execute(["podman", "logs", id], {})).join("");
    return {
      reach: async (port) => this.reach(Number(/:(\d+)$/m.exec(await podman("port", id, `${port}`))?.[1])),
      log,
      logged: (text) =>
        new Promise((resolve, reject) => {
          const follower = spawn("nsenter", [...this.#entering({}), "podman", "logs", "--follow", id], {
            env: this.#env,
          });
          let written = "";
          for (const output of [follower.stdout, follower.stderr])
            output.on("data", (chunk: Buffer) => {
              written += chunk.toString();
              if (written.includes(text)) resolve(written);
            });
          // The follower ends with the container, and may then miss its last lines.
          follower.on("close", () => {
            if (written.includes(text)) return;
            log().then(
              (all) => (all.includes(text) ? resolve(all) : reject(new Error(`it has ended:\n${all}`))),
              reject,
            );
          });
        }),
      exec: (...words) => podman("exec", id, ...words),
      remove: async () => {
        await podman("stop", `--time=${PATIENCE / 1000}`, id);
        const code = Number(await state("ExitCode"));
        await podman("rm", "--volumes", id);
        return code;
      },
    };
  }

  /** A port of 127.0.0.1 that leads to this port in podman's network namespace. */
  async reach(port: number): Promise<number> {
    const server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port: outer } = server.address() as AddressInfo;
    this.#holder.send(port, server);
    await once(this.#holder, "message");
    server.close();
    return outer;
  }

  async removeAll(): Promise<void> {
    await this.command(["podman", "rm", "--all", "--force", "--volumes", "--time=0"]);
  }

  #execute(words: readonly string[], options: CommandOptions): Promise<{ stdout: string; stderr: string }> {
    const env = { ...this.#env, ...options.env };
    return promisify(execFile)("nsenter", [...this.#entering(options), ...words], { env, maxBuffer: 2 ** 26 });
  }

  #entering({ cwd = "/", isOnline }: CommandOptions): readonly string[] {
    const at = `/proc/${this.#holder.pid}/ns`;
    const network = isOnline ? [] : [`--net=${at}/net`];
    return [`--mount=${at}/mnt`, `--pid=${at}/pid_for_children`, ...network, "env", "-C", cwd];
  }

  /** It does not where the temporary folder is itself on an overlay. */
  async #supportsOverlay(folder: string): Promise<boolean> {
    const script = "mkdir l u w m && mount -t overlay -o lowerdir=l,upperdir=u,workdir=w overlay m && umount m";
    return await this.command(["sh", "-c", script], { cwd: folder }).then(
      () => true,
      () => false,
    );
  }
}
