/** Deprecated settings and configuration keys. e2e/operations/releases boots a gateway with them. */
import { resolve } from "node:path";
import { expect, it } from "vitest";
import { parseConfig } from "../../src/config/parse.ts";
import { type ParsedConfig, SETTINGS, upgradeConfig } from "../../src/deprecated.ts";

function parsed(argv: readonly string[], env: Record<string, string> = {}): ParsedConfig {
  const command = parseConfig(argv, { env, platform: "linux", home: "/home/ada" });
  if (command.kind !== "run") throw new Error(JSON.stringify(command));
  return command.config;
}

it("reads --bus-timeout and AMQP_BUS_TIMEOUT, unless their replacements are set", () => {
  expect(SETTINGS.busTimeout).toMatchObject({ env: "AMQP_BUS_TIMEOUT", flag: "--bus-timeout", fallback: "30" });
  expect(parsed([], { AMQP_BUS_TIMEOUT: "300" })).toMatchObject({ natsTimeout: 300_000, warnings: [] });
  expect(parsed([], { AMQP_BUS_TIMEOUT: "300", AMQP_NATS_TIMEOUT: "5" }).natsTimeout).toBe(5_000);
  expect(parsed(["--bus-timeout", "7"], { AMQP_NATS_TIMEOUT: "5" }).busTimeout).toBe(7_000);
  expect(parsed(["--nats-timeout", "5", "--bus-timeout", "7"]).natsTimeout).toBe(5_000);
  expect(() => parsed([], { AMQP_BUS_TIMEOUT: "soon" })).toThrow("AMQP_BUS_TIMEOUT");
});

it("applies a change to a parsed configuration under either name", () => {
  expect(upgradeConfig({ ...parsed([]), busTimeout: 5 }).natsTimeout).toBe(5);
  expect(upgradeConfig({ ...parsed([]), natsTimeout: 6 }).natsTimeout).toBe(6);
  expect(upgradeConfig(Object.assign(parsed([]), { busTimeout: 7 })).natsTimeout).toBe(7);
  expect(parsed(["--max-waiting", "9"]).limits.laneOctets).toBe(9);
});

it("converts files from and to plain paths", () => {
  const { bus, nats } = parsed([], {
    NATS_URL: "localhost",
    NATS_CREDS: "/a",
    NATS_CA: "/b",
    NATS_CERT: "/c",
    NATS_KEY: "/d",
  });
  expect(bus).toMatchObject({
    login: { file: resolve("/a") },
    tls: { ca: resolve("/b"), identity: { cert: resolve("/c"), key: resolve("/d") } },
  });
  const tls = { port: 0, cert: resolve("/e"), key: resolve("/f"), ca: resolve("/g"), verify: false };
  expect(upgradeConfig({ ...parsed([]), bus, tls, auth: { kind: "nats", accountsFile: resolve("/h") } })).toMatchObject(
    {
      nats,
      tls: { cert: { path: resolve("/e") }, key: { path: resolve("/f") }, ca: { path: resolve("/g") } },
      auth: { accountsFile: { path: resolve("/h") } },
    },
  );
});
