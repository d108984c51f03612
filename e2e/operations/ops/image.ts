// Builds and runs the Dockerfile with buildah, which needs no daemon and no registry of images. The base images are stand-ins
// made of this machine's Node.js, npm, nats-server and a few shell tools.
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, readFileSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { temporaryFolder } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { missing } from "../../harness/script.ts";
import { root, run } from "./tools.ts";

const DOCKERFILE = join(root, "deploy/docker/Dockerfile");
/** Debian's slim image has all of these. */
const PROGRAMS = ["sh", "env", "dirname", "sed", "grep", "install", "rm", "uname", "id", "cat", "readlink"];
/** A container gets its own ports, and its processes end with it. */
const NAMESPACES = ["--net", "--pid", "--mount-proc", "--fork", "--kill-child"];

export const withoutBuildah: string | undefined =
  spawnSync("unshare", [...NAMESPACES, "true"]).status === 0
    ? missing("buildah", ["buildah", "--version"])
    : "running the image needs root on Linux, with the right to create namespaces";

/** Unlike `run`, it leaves out the warnings on standard error. */
const stdoutOf = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { cwd: root, encoding: "utf8", stdio: "pipe" }).trim();
const locate = (program: string): string => realpathSync(stdoutOf("which", program));

/** Fills a folder with the files of a stand-in for the image `node`. */
function fillNodeImage(folder: string): void {
  const copy = (from: string, to: string = from): void =>
    cpSync(realpathSync(from), join(folder, to), { recursive: true });
  for (const name of ["usr/local/bin", "etc", "root", "tmp", "home/node"])
    mkdirSync(join(folder, name), { recursive: true });
  const programs = [
    [process.execPath, "usr/local/bin/node"] as const,
    ...PROGRAMS.map((name) => [locate(name), `usr/bin/${name}`] as const),
  ];
  for (const [from, to] of programs) {
    copy(from, to);
    for (const [library] of run("ldd", [from]).matchAll(/\/\S+/g))
      copy(library, library.replace(`${dirname(from)}/..`, "usr/local"));
  }
  copy(join(locate("npm"), "../.."), "usr/local/lib/node_modules/npm");
  copy(process.env.NODE_EXTRA_CA_CERTS ?? "/etc/ssl/certs/ca-certificates.crt", "etc/ca.pem");
  symlinkSync("../lib/node_modules/npm/bin/npm-cli.js", join(folder, "usr/local/bin/npm"));
  symlinkSync("usr/bin", join(folder, "bin"));
  writeFileSync(join(folder, "etc/passwd"), "root:x:0:0::/root:/bin/sh\nnode:x:1000:1000::/home/node:/bin/sh\n");
  writeFileSync(join(folder, "etc/group"), "root:x:0:\nnode:x:1000:\n");
  chmodSync(join(folder, "tmp"), 0o1777);
}

export class Image {
  readonly #folder: string = temporaryFolder("image");
  readonly #storage: readonly string[] = [
    "--storage-driver=vfs",
    `--root=${this.#folder}/store`,
    `--runroot=${this.#folder}/run`,
  ];

  constructor() {
    const dockerfile = readFileSync(DOCKERFILE, "utf8");
    const standIn = (name: string, fill: (folder: string) => void, ...variables: string[]): void => {
      this.#buildah("from", "--name", name, "scratch");
      fill(stdoutOf("buildah", ...this.#storage, "mount", name));
      this.#buildah("config", ...variables.map((each) => `--env=${each}`), name);
      this.#buildah(
        "commit",
        "--rm",
        name,
        `docker.io/library/${new RegExp(`^FROM (${name}:\\S+)`, "m").exec(dockerfile)?.[1]}`,
      );
    };
    standIn("nats", (folder) =>
      cpSync(locate(process.env.NATS_SERVER_BIN ?? "nats-server"), join(folder, "nats-server")),
    );
    const registry = `npm_config_registry=${stdoutOf("npm", "config", "get", "registry")}`;
    standIn(
      "node",
      fillNodeImage,
      "PATH=/usr/local/bin:/usr/bin",
      "NODE_EXTRA_CA_CERTS=/etc/ca.pem",
      registry,
      "npm_config_store_dir=/store",
    );
    // pnpm's store saves the downloads.
    const store = `--volume=${dirname(stdoutOf("pnpm", "store", "path"))}:/store`;
    // buildah walks even the ignored folders, which are large here, and which other tests change.
    const context = join(this.#folder, "context");
    cpSync(root, context, {
      recursive: true,
      filter: (path) => !/(^|\/)(\.|(node_modules|dist|e2e|examples|release)$)/.test(relative(root, path)),
    });
    const files = ["--file", DOCKERFILE, "--ignorefile", `${DOCKERFILE}.dockerignore`];
    this.#buildah(
      "build",
      "--isolation=chroot",
      "--pull-never",
      "--format=docker",
      "--tag=amqp-gateway",
      store,
      ...files,
      context,
    );
    this.#buildah("from", "--pull-never", "--name=broker", "amqp-gateway");
  }

  /**
   * Runs a shell script as the image's user, with an empty `/data`, and returns its output. In the script, `$ENTRYPOINT` and
   * `$HEALTHCHECK` are the image's commands.
   */
  run(env: Readonly<Record<string, string>>, script: string, volumes: readonly string[] = []): string {
    const { Entrypoint, Healthcheck } = JSON.parse(stdoutOf("buildah", ...this.#storage, "inspect", "broker")).Docker
      .config;
    const variables = { ...env, ENTRYPOINT: Entrypoint.join(" "), HEALTHCHECK: Healthcheck.Test.slice(1).join(" ") };
    const options = [
      ...Object.entries(variables).map(([name, value]) => `--env=${name}=${value}`),
      ...volumes.map((each) => `--volume=${each}`),
    ];
    const prepare = 'ip link set lo up && mount -t tmpfs shm /dev/shm && buildah "$@"';
    const inside = [
      ...this.#storage,
      "run",
      "--isolation=chroot",
      ...options,
      "broker",
      "sh",
      "-ec",
      `rm -rf /data/*\n${script}`,
    ];
    return run("unshare", [...NAMESPACES, "sh", "-c", prepare, "sh", ...inside], {
      timeout: 2 * PATIENCE,
      killSignal: "SIGKILL",
    });
  }

  #buildah(...args: string[]): string {
    return run("buildah", [...this.#storage, ...args]);
  }
}
