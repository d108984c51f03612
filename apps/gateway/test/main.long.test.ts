/**
 * The program itself, as a process of its own: exit codes, signals, and what it leaves behind.
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { describe, expect, it } from "vitest";
import { identityOf, stillRuns } from "../../../packages/embedded-nats/src/server/identity.ts";
import { accepts, main } from "./program.ts";
import { Site } from "./site.ts";

const site = new Site("main");
const anyPorts = ["--port", "0", "--nats-port", "0"] as const;

describe("a gateway that serves", () => {
  it("says so in one line with its address and its NATS server, and accepts", async () => {
    const program = site.run(anyPorts);
    const line = await program.line("serving AMQP on localhost:");
    const [nats = ""] = line.nats ?? [];
    expect(line).toMatchObject({ level: "info", host: "localhost", embedded: true });
    expect(line.msg).toBe(`serving AMQP on localhost:${line.port}, NATS ${nats} (embedded)`);
    expect(await accepts(line.port ?? 0)).toBe(true);
    // `localhost` is the one or the other first.
    const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === "::1"));
    expect(await accepts(line.port ?? 0, "::1")).toBe(hasIpv6);
  });

  it("listens on the one address that it is given", async () => {
    const program = site.run([...anyPorts, "--host", "127.0.0.1"]);
    const { port = 0 } = await program.line("serving AMQP on 127.0.0.1:");
    expect(await accepts(port)).toBe(true);
    expect(await accepts(port, "::1")).toBe(false);
  });

  it("leaves Node's own HTTP client unloaded, which takes up to 14 MiB", async () => {
    const tell =
      'process.on("exit",()=>console.log(process.moduleLoadList.filter((name)=>/http|undici/.test(name)).join()))';
    const program = site.run([...anyPorts, "--ops-port", "0", "--management-port", "0"], {
      NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(tell)}`,
    });
    await program.line("serving");
    program.signal("SIGTERM");
    expect(await program.ended).toBe(0);
    expect(program.text).toContain("NativeModule http");
    expect(program.text).not.toContain("undici/undici");
  });

  it("uses NATS it is given, and shows no credential of it at any level", async () => {
    const url = await site.serve(site.jetstream, 'authorization { user: "ada", password: "hunter2" }');
    const program = site.run(["--port", "0"], { NATS_URL: url.replace("//", "//ada:hunter2@"), LOG_LEVEL: "trace" });
    expect(await program.line("serving")).toMatchObject({ nats: [url], embedded: false });
    program.signal("SIGTERM");
    expect(await program.ended).toBe(0);
    expect(program.text).not.toContain("hunter2");
  });

  it.each(["SIGTERM", "SIGINT", "SIGHUP"] as const)(
    "stops on %s, however often it comes, and leaves nothing",
    async (signal) => {
      const program = site.run(anyPorts);
      const { port } = await program.line("serving");
      const { pid } = await program.line("embedded nats-server runs");
      const server = identityOf(pid ?? 0);
      for (let time = 0; time < 3; time += 1) {
        program.signal(signal);
        await sleep(5);
      }
      expect(await program.ended).toBe(0);
      expect(server && stillRuns(server)).toBe(false);
      expect(await accepts(port ?? 0)).toBe(false);
      expect(program.lines.filter(({ msg }) => msg.includes("stopping"))).toHaveLength(1);
    },
  );

  it("stops while it boots, and leaves nothing", async () => {
    const program = site.run(anyPorts);
    const { pid } = await program.line("embedded nats-server runs");
    program.signal("SIGTERM");
    expect(await program.ended).toBe(0);
    expect(identityOf(pid ?? 0)).toBeUndefined();
  });
});

describe("a gateway whose topology is gone", () => {
  it("serves nobody any more, and ends with exit code 1 and one line", async () => {
    const url = await site.serve();
    const program = site.run(["--port", "0", "--nats-url", url]);
    const { port = 0 } = await program.line("serving");
    const connection = await connect({ servers: url });
    await (await jetstreamManager(connection)).streams.delete("KV_amqp");
    await connection.close();
    expect(await program.ended).toBe(1);
    const fatal = program.lines.filter(({ level }) => level === "fatal");
    expect(fatal.map(({ msg }) => msg)).toEqual([
      "the gateway cannot serve any more: the bucket's stream was deleted: start it again",
    ]);
    expect(await accepts(port)).toBe(false);
  });
});

describe.skipIf(spawnSync("script", ["--version"]).status !== 0)("on a terminal", () => {
  it("each event is one line, which repeats nothing", () => {
    // It starts its nats-server, which refuses the stream, and ends by itself.
    const command = `${process.execPath} ${main} ${anyPorts.join(" ")} --stream-max-bytes ${Number.MAX_SAFE_INTEGER}`;
    const env = { ...process.env, NO_COLOR: "1", AMQP_DATA_DIR: site.dataDir, AMQP_OPS_PORT: "none" };
    const { stdout } = spawnSync("script", ["-qec", command, "/dev/null"], { env, encoding: "utf8" });
    const lines = stdout.trim().split("\r\n");
    // Debian's nats-server has a known fault, of which the gateway warns.
    expect(lines.filter((line) => !/WARN: nats-server 2\.15\.[1-3] /.test(line))).toEqual([
      expect.stringMatching(/^\[[\d:.]+\] INFO: embedded nats-server runs on [^{}]*$/),
      expect.stringMatching(/^\[[\d:.]+\] FATAL: .*storage/),
    ]);
  });
});

describe("the command line", () => {
  it("answers --version and --help", async () => {
    const { version } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8")) as {
      version: string;
    };
    const [asked, helped] = [site.run(["--version"]), site.run(["--help"])];
    expect(await asked.ended).toBe(0);
    expect(asked.text.trim()).toBe(version);
    expect(await helped.ended).toBe(0);
    expect(helped.text).toContain("--nats-url");
  });

  it("is refused by a Node.js that is too old, in one line", () => {
    const old = 'Object.defineProperty(process, "versions", { value: { ...process.versions, node: "20.20.2" } })';
    const { status, stderr } = spawnSync(process.execPath, ["--import", `data:text/javascript,${old}`, main], {
      encoding: "utf8",
    });
    expect(status).toBe(1);
    expect(stderr).toMatch(/^amqp-gateway: Node\.js 26 or newer is needed, this is 20\.20\.2: install it.*\n$/);
  });

  it.each([
    [["--prot", "1"], "--prot"],
    [["--port", "many"], "--port"],
    [["--host", "0.0.0.0"], "AMQP_ALLOW_ANONYMOUS"],
  ])("refuses %j in one line", async (args, named) => {
    const program = site.run(args);
    expect(await program.ended).toBe(1);
    expect(program.text.trim().split("\n")).toEqual([expect.stringContaining(named)]);
  });
});
