// What the program prints from the table of settings: the help, and the schema of the configuration file.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { SETTINGS } from "@amqp/gateway";
import { Ajv } from "ajv";
import { parse } from "smol-toml";
import { expect, it } from "vitest";

const inRepository = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const run = (...args: string[]): string =>
  execFileSync(process.execPath, [inRepository("apps/gateway/bin/amqp-gateway.js"), ...args], { encoding: "utf8" });

it("--help shows a dozen settings, and --help-all every one in its group", () => {
  const shownIn = (help: string): unknown[] =>
    Object.values(SETTINGS).filter(({ flag }) => help.includes(`\n  ${flag} `));
  const [basic, all] = [run("--help"), run("--help-all")];
  expect(shownIn(basic)).toHaveLength(12);
  expect(basic).toContain("--help-all");
  expect(shownIn(all)).toEqual(Object.values(SETTINGS));
  expect(all).toContain("Limit settings:\n  --max-connections");
});

it("--help says why the port's variable is not AMQP_PORT", () => {
  expect(run("--help").replaceAll(/\s+/g, " ")).toContain("AMQP_PORT, which clients and Kubernetes set");
});

it("the schema accepts the defaults and the manual's file, and refuses mistakes", () => {
  const fits = new Ajv({ allowUnionTypes: true }).compile(JSON.parse(run("config", "--schema")));
  const [, manual = "missing"] =
    /```toml\n(.*?)```/s.exec(readFileSync(inRepository("docs/operators/settings.md"), "utf8")) ?? [];
  for (const file of [
    run("config"),
    manual,
    "servicebus = true",
    "[servicebus.admin]\nport = 1",
    '[[users]]\nname = "a"',
    '[[users]]\nname = "a"\npassword = "b"\ntags = ["management"]\npermissions."/".read = ".*"',
  ])
    expect(fits(parse(file)), JSON.stringify(fits.errors)).toBe(true);
  for (const file of [
    "prot = 1",
    "workers = 65",
    'profile = "rabbit"',
    '[tls]\ncrt = "a"',
    "websocket = 2",
    '[[users]]\npasword = "a"',
    '[[users]]\npermissions.shop.reed = ".*"',
  ])
    expect(fits(parse(file)), file).toBe(false);
});
