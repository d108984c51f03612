/** The archive needs nothing installed, and the manual's fixtures start their brokers from it. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { basename, delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { own, releaseAll, temporaryFolder } from "@amqp/harness/owned.ts";
import { missing } from "@amqp/harness/script.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { GO_ENV, missingGo } from "../../e2e/clients/go/go.ts";
import { folderFrom, missingRecipeLibraries } from "../../e2e/clients/recipes/recipes.ts";
import { output, root } from "../child.mjs";
import { productionPackages } from "./production-packages.ts";

const checkout = fileURLToPath(root);
const CLIENTS = join(checkout, "e2e/clients");
const PAGE = join(checkout, "docs/users/testing.md");
/** The libraries of glibc and of GCC's runtime. */
const RUNTIME = /^(ld-linux.*|lib(c|m|dl|rt|pthread|resolv|stdc\+\+|gcc_s|atomic)\.so.*)$/;

let rootFolder: string;
let name: string;
let archiveBytes: number;
let env: NodeJS.ProcessEnv;

beforeAll(async () => {
  const [out, bin] = [temporaryFolder("amqp-archive"), temporaryFolder("amqp-bin")];
  const file = (await output(process.execPath, ["scripts/archive.mjs", "--out", out])).trim();
  archiveBytes = statSync(file).size;
  rootFolder = temporaryFolder("amqp root");
  await output("tar", ["-xzf", file], { cwd: rootFolder });
  name = basename(file, ".tar.gz");
  symlinkSync(join(rootFolder, name, "amqp-gateway"), join(bin, "amqp-gateway"));
  env = {
    ...process.env,
    NATS_SERVER_BIN: undefined,
    PATH: `${bin}${delimiter}${process.env.PATH}`,
  };
});
afterAll(releaseAll);

test("it names its versions, and has their licences", async () => {
  const folder = join(rootFolder, name);
  const [gateway, node, nats] = await Promise.all(
    ["amqp-gateway", "runtime/node", "runtime/nats-server"].map(async (program) =>
      (await output(join(folder, program), ["--version"], { env })).replace(/^\D*/, ""),
    ),
  );
  expect(readFileSync(join(folder, "VERSIONS.txt"), "utf8")).toBe(
    `amqp-gateway ${gateway}Node.js ${node}nats-server ${nats}`,
  );
  expect(readFileSync(join(checkout, "tools/node/package.json"), "utf8")).toContain(`"${node?.trim()}"`);
  expect(readdirSync(join(folder, "licenses"))).toEqual(["amqp-gateway.txt", "nats-server.txt", "node.txt"]);
});

test("it has exactly the gateway's production dependencies, in at most 70 MB", () => {
  const modules = join(rootFolder, name, "gateway/node_modules");
  const manifests = globSync(["{,**/node_modules/}{*,@*/*}/package.json"], { cwd: modules });
  const packed = manifests.map((file) => JSON.parse(readFileSync(join(modules, file), "utf8")));
  expect(new Set(packed.map((each) => `${each.name}@${each.version}`))).toEqual(productionPackages());
  expect(archiveBytes).toBeLessThanOrEqual(70_000_000);
});

test("one with a nats-server that has known faults cannot be published", async () => {
  const NATS_SERVER_BIN = join(temporaryFolder("old-nats"), "nats-server");
  writeFileSync(NATS_SERVER_BIN, "#!/bin/sh\necho nats-server: v2.15.1\n", { mode: 0o755 });
  const building = output(process.execPath, ["scripts/archive.mjs", "--for-release"], {
    env: { ...env, NATS_SERVER_BIN },
  });
  await expect(building).rejects.toThrow("this archive cannot be published: nats-server 2.15.1");
});

test.skipIf(missing("a network namespace", ["unshare", "--net", "--mount", "ip", "link", "set", "lo", "up"]))(
  "it carries a message without a network, in a root that has only glibc and GCC's runtime",
  async () => {
    const node = `/${name}/runtime/node`;
    const needed = execFileSync("ldd", [join(rootFolder, node)], { encoding: "utf8" });
    // The root has no ld.so.cache, so the libraries go into a folder that the loader always searches.
    for (const [, isNamed, library = ""] of needed.matchAll(/(=> )?(\/\S+\.so\S*)/g)) {
      const place = isNamed ? join("usr/lib", basename(library)) : library;
      if (RUNTIME.test(basename(library))) cpSync(realpathSync(library), join(rootFolder, place));
    }
    for (const folder of ["dev", "proc", "tmp"]) mkdirSync(join(rootFolder, folder));
    // The mounts exist only in the namespace, so deleting the folder cannot reach them.
    const script =
      'ip link set lo up && mount --rbind /dev "$0/dev" && mount --rbind /proc "$0/proc" && exec chroot "$0" "$@"';
    const command = [node, `/${name}/runtime/start.mjs`, "test-broker", "--profile=rabbitmq"];
    const broker = spawn("unshare", ["--net", "--mount", "sh", "-c", script, rootFolder, ...command], {
      env: { PATH: process.env.PATH },
      stdio: ["pipe", "pipe", "inherit"],
    });
    own(broker);
    const exited = once(broker, "exit");
    const { value: line } = await createInterface({ input: broker.stdout })[Symbol.asyncIterator]().next();
    const client = `
      const connection = await require(process.argv[1]).connect(process.argv[2]);
      const channel = await connection.createConfirmChannel();
      await channel.assertQueue("orders.created");
      channel.sendToQueue("orders.created", Buffer.from("hello"));
      await channel.waitForConfirms();
      console.log(String((await channel.get("orders.created")).content));
      await connection.close();`;
    const amqplib = createRequire(new URL("e2e/", root)).resolve("amqplib");
    const program = [process.execPath, "-e", `(async () => {${client}})()`, amqplib, JSON.parse(String(line)).url];
    expect(await output("nsenter", ["--target", `${broker.pid}`, "--net", ...program])).toBe("hello\n");
    broker.stdin.end();
    expect([await exited, readdirSync(join(rootFolder, "tmp"))]).toEqual([[0, null], []]);
  },
);

test.skipIf(missingRecipeLibraries())("the fixture for pytest passes", async () => {
  const options = {
    cwd: folderFrom(PAGE, "test_orders.py"),
    env: { ...env, PYTHONPATH: join(CLIENTS, "recipes/.packages/pytest") },
  };
  expect(await output("python3", ["-m", "pytest"], options)).toContain("1 passed");
});

test.skipIf(missingRecipeLibraries())("the fixture for JUnit passes", async () => {
  const options = { cwd: folderFrom(PAGE, "OrdersTest.java"), env };
  const path = ["-cp", `${join(CLIENTS, "recipes/junit/.packages/*")}${delimiter}.`];
  await output("javac", ["-J-XX:TieredStopAtLevel=1", ...path, "OrdersTest.java"], options);
  const launcher = ["org.junit.platform.console.ConsoleLauncher", "execute", "--select-class=OrdersTest"];
  expect(await output("java", ["-XX:TieredStopAtLevel=1", ...path, ...launcher], options)).toContain(
    " 1 tests successful",
  );
});

test.skipIf(missingGo())("the fixture for Go passes", async () => {
  const cwd = folderFrom(PAGE, "orders_test.go");
  for (const file of ["go.mod", "go.sum"]) cpSync(join(CLIENTS, "frameworks/go", file), join(cwd, file));
  expect(await output("go", ["test", "-v", "-vet=off"], { cwd, env: { ...env, ...GO_ENV } })).toContain(
    "--- PASS: TestConnects",
  );
});
