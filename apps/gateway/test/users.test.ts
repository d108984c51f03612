// The settings that select users or Service Bus keys.
import { expect, it } from "vitest";
import { showConfig } from "../src/cli/serving/config.ts";
import { gatherSettings } from "../src/config/sources/gather.ts";
import { config, error } from "./config/parsed.ts";

const LAN = ["--host", "0.0.0.0"];
const KEYS = ["--servicebus", "--servicebus-keys", "keys.json"];
const users = (fields: object): string[] => [
  "--users",
  JSON.stringify([{ name: "a", password: "hunter2", ...fields }]),
];

it.each([
  [[...LAN, "--user", "a:hunter2"], "users"],
  [[...LAN, ...users({})], "users"],
  [["--user", "a:hunter2", "--nats-url", "localhost"], "users"],
  [[...users({ permissions: { "/": { read: "^a-.*" } } }), "--profile", "rabbitmq"], "users"],
  [[...LAN, ...KEYS], "keys"],
  [[...LAN, ...KEYS, "--user", "a:hunter2"], "users"],
  [[...LAN, ...KEYS, "--allow-anonymous"], "none"],
  [KEYS, "none"],
])("%j selects %s, and keeps no password", (args, kind) => {
  expect(config(args).auth.kind).toBe(kind);
  expect(JSON.stringify(config(args))).not.toContain("hunter2");
});

it.each([
  [["--user", "hunter2"], "NAME:PASSWORD"],
  [["--user", "a:"], "NAME:PASSWORD"],
  [["--user", "a:hunter2", "--auth", "none"], "AMQP_AUTH=none"],
  [[...users({ permissions: { "/": { read: ".*" } } }), "--nats-url", "localhost"], "AMQP_PROFILE=rabbitmq"],
  [[...users({ permissions: { "/": { read: "(" } } }), "--profile", "rabbitmq"], "not a regular expression"],
  [["--user", "a:b", ...users({})], "twice"],
  [["--users", "hunter2"], "not a list"],
  [users({ tag: "x" }), "unknown key tag"],
  [users({ permissions: { "/": { read: "^a-.*" } } }), "read pattern '^a-.*'"],
  [["--auth", "keys"], "AMQP_SERVICEBUS_KEYS"],
  [[...LAN, "--servicebus"], "AMQP_SERVICEBUS_EMULATOR=1"],
  [[...LAN, ...KEYS, "--management-port", "0"], "AMQP_USER"],
])("%j is refused", (args, reason) => {
  expect(error(args)).toContain(reason);
  expect(error(args)).not.toContain("hunter2");
});

it.each([
  [{ AMQP_USER: "a:hunter2" }, /^auth = "users" +# AMQP_USER$/m],
  [{ AMQP_HOST: "0.0.0.0", AMQP_SERVICEBUS_KEYS: "keys.json" }, /^auth = "keys" +# AMQP_SERVICEBUS_KEYS$/m],
  [{ AMQP_AUTH: "none" }, /^auth = "none" +# AMQP_AUTH$/m],
  [{}, /^# auth = "none" +# default, unless users are stored$/m],
])("config shows the mode that %j selects", (env, line) => {
  expect(showConfig(gatherSettings({}, env))).toMatch(line);
});

it("an application's AMQP_USER without a password gets a warning, and opens no address", () => {
  expect(config([], { AMQP_USER: "guest" }).warnings).toEqual([expect.stringContaining("AMQP_USER is ignored")]);
  expect(error(LAN, { AMQP_USER: "guest" })).toContain("AMQP_ALLOW_ANONYMOUS");
});
