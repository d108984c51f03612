// Builds the Dockerfile with buildah, which needs no registry of images. The base images are stand-ins made of this
// machine's Node.js, npm, nats-server and a few shell tools.
import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, readFileSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { removeFolder, temporaryFolder } from "../owned.ts";
import type { Podman } from "./podman.ts";

/** Docker's API completes the short name `amqp-gateway` to this one. */
export const IMAGE = "docker.io/library/amqp-gateway";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const DOCKERFILE = join(root, "deploy/docker/Dockerfile");
/** Debian's slim image has all of these. */
const PROGRAMS = "sh env dirname sed grep install rm uname id cat readlink flock find chown setpriv sleep".split(" ");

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
    // The image has no ld.so.cache, so the libraries go into a folder that the loader always searches.
    for (const [, isNamed, library = ""] of stdoutOf("ldd", from).matchAll(/(=> )?(\/\S+)/g))
      copy(library, isNamed ? join("usr/lib", basename(library)) : library);
  }
  // pnpm needs this part of glibc too.
  const [, libc = ""] = /libc\.so\.6 => (\S+)/.exec(stdoutOf("ldd", process.execPath)) ?? [];
  copy(join(dirname(libc), "librt.so.1"), "usr/lib/librt.so.1");
  copy(join(locate("npm"), "../.."), "usr/local/lib/node_modules/npm");
  copy(process.env.NODE_EXTRA_CA_CERTS ?? "/etc/ssl/certs/ca-certificates.crt", "etc/ca.pem");
  symlinkSync("../lib/node_modules/npm/bin/npm-cli.js", join(folder, "usr/local/bin/npm"));
  symlinkSync("usr/bin", join(folder, "bin"));
  writeFileSync(join(folder, "etc/passwd"), "root:x:0:0::/root:/bin/sh\nnode:x:1000:1000::/home/node:/bin/sh\n");
  writeFileSync(join(folder, "etc/group"), "root:x:0:\nnode:x:1000:\n");
  chmodSync(join(folder, "tmp"), 0o1777);
}

/** Afterwards podman has {@link IMAGE}. */
export async function buildImage(podman: Podman): Promise<void> {
  const buildah = (...args: string[]): Promise<string> => podman.command(["buildah", ...args], { isOnline: true });
  const dockerfile = readFileSync(DOCKERFILE, "utf8");
  const standIn = async (name: string, fill: (folder: string) => void, ...variables: string[]): Promise<void> => {
    const folder = temporaryFolder("stand-in");
    fill(folder);
    await buildah("from", "--name", name, "scratch");
    await buildah("add", name, folder, "/");
    await buildah("config", ...variables.map((each) => `--env=${each}`), name);
    const tag = new RegExp(`^FROM (${name}:\\S+)`, "m").exec(dockerfile)?.[1];
    await buildah("commit", "--rm", name, `docker.io/library/${tag}`);
    removeFolder(folder);
  };
  await standIn("nats", (folder) =>
    cpSync(locate(process.env.NATS_SERVER_BIN ?? "nats-server"), join(folder, "nats-server")),
  );
  const registry = `npm_config_registry=${stdoutOf("npm", "config", "get", "registry")}`;
  const variables = ["PATH=/usr/local/bin:/usr/bin", "NODE_EXTRA_CA_CERTS=/etc/ca.pem", "pnpm_config_store_dir=/store"];
  await standIn("node", fillNodeImage, ...variables, registry, `p${registry}`);
  // pnpm's store saves the downloads.
  const store = `--volume=${dirname(stdoutOf("pnpm", "store", "path"))}:/store`;
  // buildah walks even the ignored folders, which are large here, and which other tests change.
  const context = temporaryFolder("context");
  cpSync(root, context, {
    recursive: true,
    filter: (path) => !/(^|\/)(\.(?!pnpmfile)|(node_modules|dist|e2e|examples|release)$)/.test(relative(root, path)),
  });
  const files = ["--file", DOCKERFILE, "--ignorefile", `${DOCKERFILE}.dockerignore`];
  await buildah(
    "build",
    "--isolation=chroot",
    "--pull-never",
    "--format=docker",
    `--tag=${IMAGE}`,
    store,
    ...files,
    context,
  );
}

/**
 * Builds the Dockerfile's stage `rabbitmq` on {@link IMAGE}, which `--target` would build a second time. Returns its
 * name.
 */
export async function buildRabbitMqTag(podman: Podman): Promise<string> {
  const [, stage] = /^FROM gateway AS rabbitmq$(.*?)^FROM/ms.exec(readFileSync(DOCKERFILE, "utf8")) ?? [];
  const [context, tag] = [temporaryFolder("context"), `${IMAGE}:rabbitmq`];
  writeFileSync(join(context, "Dockerfile"), `FROM ${IMAGE}${stage}`);
  const flags = ["--isolation=chroot", "--pull-never", "--format=docker", `--tag=${tag}`];
  await podman.command(["buildah", "build", ...flags, context]);
  return tag;
}
