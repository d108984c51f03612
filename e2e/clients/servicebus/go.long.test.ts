// Microsoft's Service Bus SDK for Go, unchanged, over TLS: its checks are in go/checks.go.
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeAll, describe, expect, it } from "vitest";
import { temporaryFolder } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { startNamespace } from "../../harness/servicebus/namespace.ts";
import { buildGo, GO_BUILD_TIMEOUT_MS, missingGo } from "../go/go.ts";

describe.skipIf(missingGo() !== undefined)("azservicebus", () => {
  let program = "";
  let env: NodeJS.ProcessEnv;

  beforeAll(async () => {
    program = await buildGo(new URL("go/checks.go", import.meta.url));
    const keys = join(temporaryFolder("amqp-keys"), "keys.json");
    writeFileSync(
      keys,
      JSON.stringify({ root: { key: "secret", rights: ["Manage"] }, sender: { key: "secret", rights: ["Send"] } }),
    );
    const { port, dataDir } = await startNamespace([], {
      env: { AMQP_TLS_DEVELOPMENT: "1", AMQP_TLS_PORT: "0", AMQP_SERVICEBUS_KEYS: keys },
    });
    env = { ENDPOINT: `sb://localhost:${port}/`, SSL_CERT_FILE: join(dataDir, "tls", "ca.pem") };
  }, GO_BUILD_TIMEOUT_MS);

  it.each([
    ["settlement", ["x 1", "x 2", "x odd", "0"]],
    ["sessions", ["a x", "step", "true", "a"]],
    ["resend", ["x", "x", "x"]],
    ["bodiless", ["id 0"]],
    ["errors", ["404", "unauthorized", "true"]],
  ])("%s", async (check, lines) => {
    const { stdout } = await promisify(execFile)(program, [check], { env, timeout: PATIENCE });
    expect(stdout.trim().split("\n")).toEqual(lines);
  });
});
