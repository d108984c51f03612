// The files in deploy/, and what /metrics answers, as the tools check them that read them later. There is no Docker here: what the
// Dockerfile runs is run without it.
import { spawn, spawnSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { cpSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { findFreePort } from "@amqp/broker/internal";
import { connect } from "amqplib";
import { validate as checkDockerfile } from "dockerfile-utils";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Gateway, startGateway } from "../../harness/gateway.ts";
import { own, releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { missing } from "../../protocols/clients/script.ts";
import { ask, opsPort } from "./ops.ts";

afterAll(releaseAll);

const root = fileURLToPath(new URL("../../..", import.meta.url));
const tools = fileURLToPath(new URL(".packages/", import.meta.url));
const [promtool, compose, kubectl] = ["promtool", "docker-compose", "kubectl"].map((name) => join(tools, name)) as [
  string,
  string,
  string,
];

/** What a program says that succeeds; throws what it says otherwise. */
function run(program: string, args: readonly string[], options: object = {}): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, { cwd: root, encoding: "utf8", ...options });
  if (status !== 0) throw new Error(`${program} ${args.join(" ")}: ${error?.message ?? status}\n${stdout}\n${stderr}`);
  return `${stdout}${stderr}`;
}

/** A copy of deploy/production with its secrets. */
function withSecrets(): string {
  const folder = temporaryFolder("production");
  cpSync(join(root, "deploy/production"), folder, { recursive: true, filter: (path) => basename(path) !== "secrets" });
  run("sh", [join(folder, "create-secrets.sh"), "localhost"]);
  return folder;
}

describe.skipIf(missing("promtool (e2e/operations/ops/install.sh)", [promtool, "--version"]))("promtool", () => {
  let gateway: Gateway;
  beforeAll(async () => {
    gateway = await startGateway({ args: ["--ops-port", "0"] });
    const connection = await connect(gateway.url);
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue("q");
    channel.sendToQueue("q", Buffer.from("m"));
    await channel.waitForConfirms();
  });

  it.each(["/metrics", "/metrics?prefix=rabbitmq", "/metrics/per-object"])("has nothing against %s", async (path) => {
    const { text } = await ask(opsPort(gateway), path);
    expect(text).toContain("_global_messages_received_total");
    expect(run(promtool, ["check", "metrics"], { input: text })).toBe("");
  });

  it("accepts the alert rules, which fire when they should", () => {
    run(promtool, ["check", "rules", "deploy/prometheus/alerts.yml"]);
    run(promtool, ["check", "config", "deploy/production/prometheus.yml"]);
    run(promtool, ["test", "rules", "deploy/prometheus/alerts.test.yml"]);
  });
});

describe.skipIf(missing("shellcheck", ["shellcheck", "--version"]))("shellcheck", () => {
  it("has nothing against the scripts of the image", () => {
    run("shellcheck", [
      "deploy/docker/build.sh",
      "deploy/docker/entrypoint.sh",
      "e2e/operations/ops/install.sh",
      "deploy/production/create-secrets.sh",
    ]);
  });
});

describe.skipIf(missing("actionlint (e2e/operations/ops/install.sh)", [join(tools, "actionlint"), "--version"]))(
  "actionlint",
  () => {
    it("has nothing against the workflows", () => {
      expect(run(join(tools, "actionlint"), globSync(".github/workflows/*.yml", { cwd: root }))).toBe("");
    });
  },
);

describe.skipIf(missing("systemd-analyze", ["systemd-analyze", "--version"]))("systemd", () => {
  it("accepts the unit", () => {
    const unit = readFileSync(join(root, "deploy/systemd/amqp-gateway.service"), "utf8");
    const file = join(temporaryFolder("unit"), "amqp-gateway.service");
    // It looks for the program, which need not be in /usr/bin here.
    writeFileSync(file, unit.replace("/usr/bin/node", process.execPath));
    run("systemd-analyze", ["verify", file]);
  });
});

describe.skipIf(missing("Docker Compose (e2e/operations/ops/install.sh)", [compose, "version"]))(
  "Docker Compose",
  () => {
    it("accepts its file", () => {
      expect(run(compose, ["-f", "deploy/docker/compose.yaml", "config", "--quiet"])).toBe("");
      expect(run(compose, ["-f", join(withSecrets(), "compose.yaml"), "config", "--quiet"])).toBe("");
    });
  },
);

/** Starts an API server, without nodes that would run anything; returns how kubectl reaches it. */
async function startKubernetes(): Promise<readonly string[]> {
  const folder = temporaryFolder("kubernetes");
  const start = (name: string, flags: Readonly<Record<string, string>>): void => {
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    own(spawn(join(tools, name), args, { cwd: folder, stdio: "ignore" }));
  };
  const [clients, peers, secure] = [
    await findFreePort("127.0.0.1"),
    await findFreePort("127.0.0.1"),
    await findFreePort("127.0.0.1"),
  ];
  const [etcd, peer] = [`http://127.0.0.1:${clients}`, `http://127.0.0.1:${peers}`];
  start("etcd", {
    "data-dir": "etcd",
    "listen-client-urls": etcd,
    "advertise-client-urls": etcd,
    "listen-peer-urls": peer,
    "initial-advertise-peer-urls": peer,
    "initial-cluster": `default=${peer}`,
  });
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  writeFileSync(join(folder, "key.pem"), privateKey.export({ type: "pkcs8", format: "pem" }));
  writeFileSync(join(folder, "tokens"), "token,admin,admin,system:masters\n");
  start("kube-apiserver", {
    "etcd-servers": etcd,
    "bind-address": "127.0.0.1",
    "secure-port": `${secure}`,
    "cert-dir": "certificates",
    "service-account-issuer": "https://kubernetes",
    "service-account-key-file": "key.pem",
    "service-account-signing-key-file": "key.pem",
    "service-cluster-ip-range": "10.0.0.0/24",
    "token-auth-file": "tokens",
  });
  const access = [`--server=https://127.0.0.1:${secure}`, "--insecure-skip-tls-verify", "--token=token"];
  const isReady = (): boolean => spawnSync(kubectl, [...access, "get", "--raw", "/readyz"]).status === 0;
  await expect.poll(isReady, { interval: 500 }).toBe(true);
  return access;
}

describe.skipIf(missing("Kubernetes (e2e/operations/ops/install.sh)", [kubectl, "version", "--client"]))(
  "Kubernetes",
  () => {
    it("accepts the objects, and knows every field", async () => {
      const access = await startKubernetes();
      const args = ["apply", "--dry-run=server", "--validate=strict", "-f", "deploy/kubernetes/gateway.yaml"];
      expect(run(kubectl, [...access, ...args])).toContain("deployment.apps/amqp-gateway created");
      const production = run(kubectl, [...access, ...args.slice(0, 3), "-k", withSecrets()]);
      expect(production).toContain("statefulset.apps/nats created");
    });
  },
);

describe("the image", () => {
  it("has a valid Dockerfile", () => {
    expect(checkDockerfile(readFileSync(join(root, "deploy/docker/Dockerfile"), "utf8"))).toEqual([]);
  });

  it("is built from the files that it gets, and serves as Microsoft's emulator would where its file is mounted", async () => {
    const folder = join(temporaryFolder("image"), "amqp");
    mkdirSync(folder);
    const lines = readFileSync(join(root, "deploy/docker/Dockerfile.dockerignore"), "utf8").split("\n");
    const excluded = lines.filter((line) => line.startsWith("**/")).map((line) => line.slice(3));
    for (const line of lines.filter((each) => each.startsWith("!"))) {
      const options = { recursive: true, filter: (source: string) => !excluded.includes(basename(source)) };
      cpSync(join(root, line.slice(1)), join(folder, line.slice(1)), options);
    }
    run("sh", ["deploy/docker/build.sh"], { cwd: folder });

    const config = join(folder, "Config.json");
    const entities = {
      UserConfig: { Namespaces: [{ Name: "sbemulatorns", Queues: [{ Name: "orders" }], Topics: [] }] },
    };
    writeFileSync(config, JSON.stringify(entities));
    const gateway = await startGateway({
      program: ["sh", join(folder, "deploy/docker/entrypoint.sh")],
      env: { EMULATOR_CONFIG: config, AMQP_HOST: "0.0.0.0" },
      args: ["--ops-port", "0"],
    });
    expect(gateway.lines.map(({ msg }) => msg)).toContain("serving Azure Service Bus: 1 queues, 0 topics");
    const environment = { ...process.env, AMQP_OPS_PORT: `${opsPort(gateway)}` };
    const check = [join(folder, "deploy/docker/healthcheck.mjs")];
    expect(run(process.execPath, check, { env: environment })).toBe("ready\n");
    await gateway.stop();
    expect(spawnSync(process.execPath, check, { env: environment }).status).not.toBe(0);
  });
});
