/** Each way to install this checkout gives a gateway that carries a message. Runs on Linux, macOS and Windows. */
import { type ChildProcess, spawnSync } from "node:child_process";
import { chmodSync, cpSync, existsSync, mkdtempSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath, pathToFileURL } from "node:url";
import { isFullRun, takePackagingTurns } from "@amqp/harness/full-run.ts";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { output, root, run } from "../child.mjs";

// Each test installs the build tools and builds all packages.
vi.setConfig({ testTimeout: 900_000 });

const isDue = takePackagingTurns(4);
const checkout = fileURLToPath(root);
const scratch = mkdtempSync(join(tmpdir(), "amqp-install-"));
const repository = join(scratch, "repository");
const gitUrl = `git+${pathToFileURL(repository)}`;
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^npm_config_(local_)?prefix$/i.test(name))),
  npm_config_prefer_offline: "true",
  npm_config_audit: "false",
  TURBO_CACHE_DIR: join(scratch, "turbo"),
};

// A repository of its own includes uncommitted changes, and works where the checkout is shallow.
beforeAll(async () => {
  const files = (await output("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"])).split("\0");
  for (const file of files)
    if (file !== "" && existsSync(join(checkout, file))) cpSync(join(checkout, file), join(repository, file));
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"];
  for (const args of [["init"], ["add", "."], [...author, "commit", "-m", "Snapshot"]])
    await output("git", args, { cwd: repository });
});
afterAll(() => rm(scratch, { recursive: true, force: true, maxRetries: 10 }));

const amqplib = pathToFileURL(createRequire(new URL("e2e/", root)).resolve("amqplib"));
const ROUND_TRIP = `
  const connection = await (await import("${amqplib}")).connect(url);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("q");
  channel.sendToQueue("q", Buffer.from("hello"));
  await channel.waitForConfirms();
  console.log(String((await channel.get("q")).content));
  await connection.close();`;

const npm = (cwd: string, ...args: string[]): Promise<string> => output("npm", args, { cwd, env });
const node = (cwd: string, code: string): Promise<string> =>
  output(process.execPath, ["--input-type=module", "-e", code], { cwd, env });

function emptyProject(): string {
  const folder = mkdtempSync(join(scratch, "my project "));
  writeFileSync(join(folder, "package.json"), "{}");
  return folder;
}

/** Runs npm with these arguments. `npm exec` is `npx`. */
async function expectToServe(cwd: string, ...command: string[]): Promise<void> {
  const flags = ["--port=0", "--nats-port=0", "--ops-port=none", "--management-port=0", "--data-dir=data"];
  let child: ChildProcess | undefined;
  const ended = run("npm", [...command, ...flags], {
    cwd,
    env,
    stdio: ["ignore", "pipe", "inherit"],
    detached: process.platform !== "win32",
    started: (started) => {
      child = started;
    },
  });
  if (!child?.stdout || child.pid === undefined) throw new Error("npm did not start");
  try {
    const logged: Record<string, unknown> = {};
    for await (const line of createInterface({ input: child.stdout })) {
      if (line.startsWith("{")) Object.assign(logged, JSON.parse(line));
      if (line.includes("serving AMQP on")) break;
    }
    child.stdout.resume();
    expect(logged.msg).toContain("serving AMQP on");
    expect(await node(cwd, `const url = "amqp://127.0.0.1:${logged.port}"; ${ROUND_TRIP}`)).toBe("hello\n");
    expect(await (await fetch(`http://127.0.0.1:${logged.managementPort}/`)).text()).toContain("<html");
  } finally {
    if (process.platform === "win32") spawnSync("taskkill", ["/pid", `${child.pid}`, "/t", "/f"]);
    else if (child.exitCode === null) process.kill(-child.pid, "SIGINT");
    await ended;
  }
}

async function expectToInstall(source: string): Promise<void> {
  const cwd = emptyProject();
  await npm(cwd, "install", "--allow-git=all", source);
  const { version } = createRequire(root)("./package.json");
  expect((await npm(cwd, "exec", "--no", "--", "amqp-gateway", "--version")).trim()).toBe(version);
  // The second start finds a used data folder.
  await expectToServe(cwd, "exec", "--no", "--", "amqp-gateway");
  await expectToServe(cwd, "exec", "--no", "--", "amqp-gateway");
  const start = 'import { startTestBroker } from "@amqp/gateway"; const { url, stop } = await startTestBroker();';
  expect(await node(cwd, `${start} ${ROUND_TRIP} await stop();`)).toBe("hello\n");
  writeFileSync(join(cwd, "typed.mts"), start);
  const types = ["--types", "node", "--typeRoots", join(checkout, "node_modules/@types")];
  const tsc = [join(checkout, "node_modules/typescript/bin/tsc"), "--strict", "--noEmit", "--module", "nodenext"];
  expect(await run(process.execPath, [...tsc, ...types, "typed.mts"], { cwd })).toBe(0);
}

if (isFullRun) {
  test("npm install from git", () => expectToInstall(`@amqp/gateway@${gitUrl}`));

  test("npx on the git URL", () => expectToServe(emptyProject(), "exec", "--yes", "--allow-git=all", "--", gitUrl));
}

test.runIf(isDue())(
  "the first npm start installs no development tool, and a later one builds only after a change",
  async () => {
    const clone = join(scratch, "clone");
    await output("git", ["clone", "--quiet", repository, clone]);
    const { version } = createRequire(root)("./package.json");
    expect((await npm(clone, "--silent", "start", "--", "--version")).trim()).toBe(version);
    const installed = readdirSync(join(clone, "node_modules/.pnpm"));
    expect(installed.filter((name) => /^(typescript|turbo|vitest|@biomejs|@azure)/.test(name))).toEqual([]);
    const builtAt = (): number => statSync(join(clone, "packages/codec/dist/index.js")).ctimeMs;
    const first = builtAt();
    await expectToServe(clone, "start", "--");
    expect(builtAt()).toBe(first);
    const source = join(clone, "packages/codec/src/index.ts");
    chmodSync(source, statSync(source).mode);
    await npm(clone, "start", "--", "--version");
    expect(builtAt()).toBeGreaterThan(first);
  },
);

test("the one tarball of npm run release", async () => {
  await npm(repository, "run", "release");
  const tarballs = readdirSync(join(repository, "release")).filter((name) => name.endsWith(".tgz"));
  expect(tarballs).toHaveLength(1);
  await expectToInstall(join(repository, "release", ...tarballs));
});

test.runIf(isDue())("npm run release -- codec gives a tarball that works alone", async () => {
  await expect(npm(repository, "run", "release", "--", "codek")).rejects.toThrow("unknown package codek");
  const tarball = (await npm(repository, "--silent", "run", "release", "--", "codec")).trim();
  const cwd = emptyProject();
  await npm(cwd, "install", join(repository, tarball));
  expect(await node(cwd, 'console.log(Object.keys(await import("@amqp/codec")).length > 0)')).toBe("true\n");
  expect(existsSync(join(cwd, "node_modules/@amqp/codec/dist/index.d.ts"))).toBe(true);
});
