// The files in deploy/, and what /metrics answers, as the tools check them that read them later.
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "amqplib";
import { validate as checkDockerfile } from "dockerfile-utils";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { ask, opsPort } from "../harness/gateways/ops.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { missing } from "../harness/script.ts";
import { compose, promtool, root, run, tools, withSecrets } from "./tools.ts";

afterAll(releaseAll);

describe.skipIf(missing("promtool (e2e/deployment/install.sh)", [promtool, "--version"]))("promtool", () => {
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
      "deploy/archive/amqp-gateway",
      "deploy/docker/build.sh",
      "deploy/helm/generate.sh",
      "deploy/docker/entrypoint.sh",
      "deploy/docker/docker-entrypoint.sh",
      "deploy/docker/bin/rabbitmq-server",
      "e2e/deployment/install.sh",
      "deploy/production/create-secrets.sh",
    ]);
  });
});

describe.skipIf(missing("actionlint (e2e/deployment/install.sh)", [join(tools, "actionlint"), "--version"]))(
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

describe.skipIf(missing("Docker Compose (e2e/deployment/install.sh)", [compose, "version"]))("Docker Compose", () => {
  it("accepts its file", () => {
    expect(run(compose, ["-f", "deploy/docker/compose.yaml", "config", "--quiet"])).toBe("");
    expect(run(compose, ["-f", join(withSecrets(), "compose.yaml"), "config", "--quiet"])).toBe("");
  });
});

describe("the image", () => {
  it("has a valid Dockerfile", () => {
    expect(checkDockerfile(readFileSync(join(root, "deploy/docker/Dockerfile"), "utf8"))).toEqual([]);
  });
});
