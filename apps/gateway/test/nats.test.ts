/** What NATS may answer while the gateway boots: each is one line with a remedy. Real servers, but for the old one. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { findNatsServer } from "@amqp/embedded-nats/install";
import { freePorts } from "@amqp/harness/free-ports.ts";
import { NatsCluster } from "@amqp/harness/nats/cluster.ts";
import { BootError } from "@amqp/util";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { type Serving, serveNats } from "../../../packages/embedded-nats/src/server/process.ts";
import type { Login } from "../src/config/storage/nats-config.ts";
import { connectNats, dialer } from "../src/nats/nats.ts";
import { createLog } from "../src/telemetry/log.ts";

const { path: binary } = await findNatsServer();
let folder: string;
let server: Serving | undefined;
let lines: string[];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "bus-"));
  lines = [];
});
afterEach(async () => {
  server?.signal("SIGKILL");
  await server?.ended;
  server = undefined;
  rmSync(folder, { recursive: true, force: true });
});

const log = createLog("trace", { write: (line) => lines.push(line) });

/** A nats-server with these lines of configuration; gives its address. */
async function serve(...configuration: readonly string[]): Promise<string> {
  const file = join(folder, "nats-server.conf");
  writeFileSync(file, ['host: "127.0.0.1"', "port: -1", ...configuration, ""].join("\n"));
  server = await serveNats(binary, file, folder, createLog("silent"));
  return `nats://127.0.0.1:${server.port}`;
}

const jetstream = (): string => `jetstream { store_dir: ${JSON.stringify(folder)} }`;

async function refusal(url: string, login: Login = { kind: "none" }): Promise<string> {
  const answer = await connectNats({ servers: [url], tls: undefined, login, domain: undefined }, log).then(
    async (natsClient) => {
      await natsClient.close();
      return "connected";
    },
    (error: unknown) => error,
  );
  expect(answer).toBeInstanceOf(BootError);
  const text = String(answer);
  expect(text).not.toContain("\n");
  expect(text).not.toContain("hunter2");
  return text;
}

describe("NATS is refused in one line with a remedy", () => {
  it("where nobody listens", async () => {
    const url = await serve();
    server?.signal("SIGTERM");
    await server?.ended;
    const text = await refusal(url);
    expect(text).toContain(`the NATS server at ${url} cannot be reached`);
    expect(text).toContain("unset NATS_URL");
  });

  it("where the server is too old", async () => {
    const info = {
      server_id: "OLD",
      version: "2.9.10",
      proto: 1,
      max_payload: 1048576,
      headers: true,
      jetstream: true,
    };
    const old = createServer((socket) => {
      socket.write(`INFO ${JSON.stringify(info)}\r\n`);
      socket.on("data", (data) => data.includes("PING") && socket.write("PONG\r\n"));
      socket.on("error", () => {});
    });
    await new Promise<void>((resolve) => old.listen(0, "127.0.0.1", resolve));
    const url = `nats://127.0.0.1:${(old.address() as AddressInfo).port}`;
    const text = await refusal(url);
    old.close();
    expect(text).toContain("nats-server 2.9.10, too old: upgrade it to 2.12.9");
  });

  it("where JetStream is off", async () => {
    expect(await refusal(await serve())).toMatch(
      /JetStream is off on the NATS server at .*: start nats-server with -js/,
    );
  });

  it("where the account has no JetStream", async () => {
    const url = await serve(jetstream(), 'accounts { A { users: [{ user: "ada", password: "hunter2" }] } }');
    const text = await refusal(url, { kind: "user", user: "ada", password: "hunter2" });
    expect(text).toContain("JetStream is off");
  });

  it("where the login is unknown or missing", async () => {
    const url = await serve(jetstream(), 'authorization { user: "ada", password: "secret" }');
    expect(await refusal(url)).toMatch(/refuses this login: set NATS_CREDS/);
    expect(await refusal(url, { kind: "user", user: "ada", password: "hunter2" })).toContain("refuses this login");
  });

  it("where the login may not use JetStream", async () => {
    const user = '{ user: "ada", password: "hunter2", permissions: { publish: ["a"], subscribe: [">"] } }';
    const url = await serve(jetstream(), `authorization { users: [${user}] }`);
    const text = await refusal(url, { kind: "user", user: "ada", password: "hunter2" });
    expect(text).toMatch(/does not permit this login the publish \$JS\.API\.INFO: grant it/);
  });

  it("where a file with a login cannot be read; what may be a seed itself is not shown", async () => {
    const file = { path: join(folder, "none.creds"), from: "--nats-creds" };
    expect(await refusal("nats://127.0.0.1:1", { kind: "creds", file })).toContain(
      `the file ${file.path} of --nats-creds cannot be read (ENOENT)`,
    );
    const nkey = { kind: "nkey", seed: "hunter2", from: "--nats-nkey" } as const;
    expect(await refusal("nats://127.0.0.1:1", nkey)).toContain("--nats-nkey is neither a seed nor a readable file");
  });
});

describe("a NATS server that will do", () => {
  it("is connected twice, and both connections survive its restart", async () => {
    const url = await serve(jetstream());
    const natsClient = await connectNats(
      { servers: [url], tls: undefined, login: { kind: "none" }, domain: undefined },
      log,
    );
    expect(natsClient.publishing.info?.client_id).not.toBe(natsClient.delivering.info?.client_id);
    const { port } = server ?? { port: 0 };
    server?.signal("SIGKILL");
    await server?.ended;
    await serve(jetstream(), `port: ${port}`);
    const back = (): number => lines.filter((line) => line.includes("connected to NATS again")).length;
    while (back() < 2) await sleep(10);
    await Promise.all([natsClient.publishing.flush(), natsClient.delivering.flush()]);
    await Promise.all([natsClient.close(), natsClient.close()]);
    expect(natsClient.publishing.isClosed() && natsClient.delivering.isClosed()).toBe(true);
  });

  it.each([
    [
      "a user",
      'authorization { user: "ada", password: "hunter2" }',
      { kind: "user", user: "ada", password: "hunter2" },
    ],
    ["a token", 'authorization { token: "hunter2" }', { kind: "token", token: "hunter2" }],
  ] as const)("takes %s", async (_what, configuration, login) => {
    const url = await serve(jetstream(), configuration);
    const natsClient = await connectNats({ servers: [url], tls: undefined, login, domain: undefined }, log);
    await natsClient.close();
    expect(lines.join("")).not.toContain("hunter2");
  });

  it("keeps the servers that were down at the start, and the advertised ones, also for a client's login", async () => {
    const down = (await freePorts(12)).map((port) => `127.0.0.1:${port}`);
    const cluster = await NatsCluster.start({ size: 2 });
    onTestFinished(() => cluster.stop());
    const [{ url }, advertised] = [cluster.server("n1"), `127.0.0.1:${cluster.server("n2").port}`];
    const servers = [url, ...down.map((address) => `nats://${address}`)];
    const dial = dialer({ servers, tls: undefined, login: { kind: "none" }, domain: undefined }, log);
    const pair = await dial({ kind: "token", token: "any" });
    const pools = [pair.publishing, pair.delivering].map((each) =>
      each
        .getServers()
        .map(({ listen }) => listen)
        .sort(),
    );
    await pair.close();
    for (const pool of pools) expect(pool).toEqual([new URL(url).host, advertised, ...down].sort());
  });

  it("is asked in its domain", async () => {
    const url = await serve(`jetstream { store_dir: ${JSON.stringify(folder)}, domain: hub }`);
    const natsClient = await connectNats(
      { servers: [url], tls: undefined, login: { kind: "none" }, domain: "hub" },
      log,
    );
    await natsClient.close();
    await expect(
      connectNats({ servers: [url], tls: undefined, login: { kind: "none" }, domain: "elsewhere" }, log),
    ).rejects.toThrow("NATS_JS_DOMAIN");
  });
});
