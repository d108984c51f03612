/** Installs this checkout as users do, and checks that the gateway carries a message. */
import { type ChildProcess, spawnSync } from "node:child_process";
import { cpSync, existsSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath, pathToFileURL } from "node:url";
import { isLongRun } from "@amqp/harness/long-run.ts";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { expect } from "vitest";
import { output, root, run } from "../child.mjs";

const checkout = fileURLToPath(root);
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^npm_config_(local_)?prefix$/i.test(name))),
  npm_config_prefer_offline: "true",
  npm_config_audit: "false",
  // The gate has just built the same sources, so only the long run builds a copy anew.
  ...(!isLongRun && { TURBO_CACHE_DIR: join(checkout, ".turbo/cache") }),
};

/** Copies the checkout into a new repository, which has the uncommitted changes and works for a shallow clone too. */
export async function snapshot(): Promise<string> {
  const repository = join(temporaryFolder("amqp-install"), "repository");
  const files = (await output("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"])).split("\0");
  for (const file of files)
    if (file !== "" && existsSync(join(checkout, file))) cpSync(join(checkout, file), join(repository, file));
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"];
  for (const args of [["init"], ["add", "."], [...author, "commit", "-m", "Snapshot"]])
    await output("git", args, { cwd: repository });
  return repository;
}

const amqplib = pathToFileURL(createRequire(new URL("e2e/", root)).resolve("amqplib"));
const ROUND_TRIP = `
  const connection = await (await import("${amqplib}")).connect(url);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("q");
  channel.sendToQueue("q", Buffer.from("hello"));
  await channel.waitForConfirms();
  console.log(String((await channel.get("q")).content));
  await connection.close();`;

export const npm = (cwd: string, ...args: string[]): Promise<string> => output("npm", args, { cwd, env });
export const node = (cwd: string, code: string): Promise<string> =>
  output(process.execPath, ["--input-type=module", "-e", code], { cwd, env });

export function emptyProject(): string {
  const folder = temporaryFolder("my project");
  writeFileSync(join(folder, "package.json"), "{}");
  return folder;
}

/** Runs npm with these arguments. `npm exec` is `npx`. */
export async function expectToServe(cwd: string, ...command: string[]): Promise<void> {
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

export async function expectToInstall(source: string): Promise<void> {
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
