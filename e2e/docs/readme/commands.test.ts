/**
 * Every command of the documents is run by a shell, block by block, and succeeds. What would serve until it is stopped
 * only checks its settings; what would run for minutes, that there is such a program.
 */
import { spawnSync } from "node:child_process";
import { chmodSync, copyFileSync, symlinkSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { BIN, type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { entityFile } from "../../harness/servicebus/entity-file.ts";
import { type Block, blocks, root } from "./documents.ts";

/**
 * Run by tests of their own (e2e/docs/examples, e2e/monitoring/runbook.test.ts,
 * e2e/management, e2e/cli, e2e/security/logins/users.test.ts), or in need of Docker or Azure.
 */
const isElsewhere = ({ document, code }: Block): boolean =>
  document === "docs/operators/runbook.md" ||
  document === "docs/operators/backup.md" ||
  document === "docs/operators/kubernetes.md" ||
  document === "docs/users/nats.md" ||
  document === "docs/users/mqtt.md" ||
  document === "docs/reference/nats-routes.md" ||
  // scripts/test/packages.long.test.ts installs each package by this recipe.
  code.startsWith("npm install ./vendor/") ||
  /^(curl|docker|npm start -- (--user|backup)|amqp-gateway (user|policy)|export SERVICEBUS_CONNECTION)/.test(code);

/** Programs by the names that the documents call them. `$NODE`, `$BIN` and `$ROOT` are set. */
const PROGRAMS: Readonly<Record<string, string>> = {
  "amqp-gateway": `case "$1" in
    dev) shift; exec "$NODE" "$BIN" config --profile rabbitmq --servicebus "$@" ;;
    --help | [a-z]*) exec "$NODE" "$BIN" "$@" ;;
    *) exec "$NODE" "$BIN" config "$@" ;;
  esac`,
  npm: `case "$1" in
    start) shift; [ "$1" = -- ] && shift; exec amqp-gateway "$@" ;;
    install) exit 0 ;;
    run) grep -q "\\"$2\\": " "$ROOT/package.json" ;;
    *) grep -q "\\"$1\\": " "$ROOT/package.json" ;;
  esac`,
  // Options before the program's name.
  node: `for word; do case "$word" in -*) ;; *) exec test -f "$ROOT/$word" ;; esac; done`,
  // What administrators install must be here.
  sudo: `for word; do case "$word" in /opt/amqp/*) test -e "$ROOT/\${word#/opt/amqp/}" || exit 1 ;; esac; done`,
  rabbitmqctl: `cp "$ROOT/apps/gateway/test/definitions/rabbitmq-3.13.json" "$2"`,
};

const commands = blocks.filter((block) => block.language === "sh" && !isElsewhere(block));
/** With what they print; `…` stands for lines that are left out. session.test.ts runs the README. */
const sessions = blocks.filter(({ document, language }) => language === "console" && document !== "README.md");

describe("the commands of the documents", () => {
  const folder = temporaryFolder("docs");
  let gateway: Gateway;

  beforeAll(async () => {
    for (const [name, script] of Object.entries(PROGRAMS)) {
      writeFileSync(join(folder, name), `#!/bin/sh\n${script}\n`);
      chmodSync(join(folder, name), 0o755);
    }
    copyFileSync(entityFile([{ Name: "orders" }]), join(folder, "Config.json"));
    symlinkSync(join(root, "examples"), join(folder, "examples"));
    gateway = await startGateway({ env: { AMQP_NAMES: "escaped" } });
  });
  afterAll(releaseAll);

  const run = (script: string, more: Readonly<Record<string, string>> = {}) => {
    const env = {
      ...process.env,
      PATH: `${folder}${delimiter}${process.env.PATH}`,
      NATS_URL: gateway.natsUrl,
      ...{ NODE: process.execPath, BIN, ROOT: root },
      ...more,
    };
    return spawnSync("bash", ["-c", `set -ae\n${script}`], { cwd: folder, env, encoding: "utf8" });
  };

  it.each(commands)("$document:$line", async ({ document, code }) => {
    // Stored users and shovels need the profile, and would stay for the other commands.
    const own = /AMQP_AUTH=users amqp-gateway|amqp-gateway shovel/.test(code)
      ? await startGateway({ env: { AMQP_PROFILE: "rabbitmq" } })
      : undefined;
    // Variables alone are settings, and those of Service Bus go with this one.
    const isSettings = !/^[a-z]/m.test(code);
    const script = `${code.replaceAll("<tenant>", "tenant")}\n${isSettings ? "amqp-gateway config" : ""}`;
    const identities = code.includes("AMQP_JWT_JWKS") && { AMQP_SERVICEBUS_KEYS: "keys.json" };
    const entry = { rights: ["Send"], ...(!identities && { key: "secret" }) };
    writeFileSync(join(folder, "keys.json"), JSON.stringify({ sender: entry }));
    const { status, stderr } = run(script, {
      ...(document === "docs/users/servicebus.md" && { AMQP_SERVICEBUS: "1", ...identities }),
      ...(own && { NATS_URL: own.natsUrl, AMQP_ALLOW_OPEN_NATS: "1" }),
    });
    expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  });

  it.each(sessions)("$document:$line prints what stands there", ({ code }) => {
    const [, command = "", printed = ""] = /^\$ (.*)\n([\s\S]*)$/.exec(code) ?? [];
    const { stdout } = run(command);
    for (const line of printed.split("\n")) if (line !== "…") expect(stdout.split("\n")).toContain(line);
  });
});
