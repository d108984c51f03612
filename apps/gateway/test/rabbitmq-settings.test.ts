/** RabbitMQ's variables and rabbitmq.conf as settings. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { gatherSettings } from "../src/config/gather.ts";
import { withRabbitMqSettings } from "../src/config/rabbitmq.ts";
import { config, type Env, error } from "./parsed.ts";
import { Site } from "./site.ts";

const site = new Site("rabbitmq-settings");
const GUEST = "loopback_users.guest = false\n";

function file(name: string, text: string): string {
  writeFileSync(join(site.folder, name), text);
  return join(site.folder, name);
}

function environment(conf: string, more: Env = {}): Env {
  const FILE = file("definitions.json", '{"users":[{"name":"ada"}]}');
  return { AMQP_PROFILE: "rabbitmq", RABBITMQ_CONFIG_FILE: file("rabbitmq.conf", conf), FILE, ...more };
}

it.each<[string, Env, string]>([
  ["", {}, "none"],
  [GUEST, {}, "guest:guest"],
  [GUEST, { AMQP_AUTH: "users" }, "users"],
  [GUEST, { AMQP_AUTH: "jwt" }, "jwt"],
  [GUEST, { AMQP_ALLOW_ANONYMOUS: "1" }, "none"],
  [`${GUEST}loopback_users.guest = true`, {}, "none"],
  [`${GUEST}load_definitions = $(FILE)`, {}, "users"],
  ["management.load_definitions = $(FILE)", { RABBITMQ_DEFAULT_USER: "ada" }, "users"],
  ["\uFEFFdefault_user = a # comment\r\ndefault_pass = 'b#:c'\r\n", {}, "a:b#:c"],
  ["default_user = a\ndefault_pass = b", { RABBITMQ_DEFAULT_PASS: "c" }, "a:c"],
  ["default_user = a", { AMQP_USER: "own:secret" }, "own:secret"],
])("%j with %j gives the login %s", (conf, more, login) => {
  const env = environment(conf, more);
  const { given } = withRabbitMqSettings(gatherSettings({}, env), env);
  expect((given.user ?? given.auth)?.text).toBe(login);
});

it("reads ports and Erlang arguments, and warns about unsupported keys", () => {
  const path = file("empty.json", "{}");
  const env = environment("listeners.tcp.default = 127.0.0.2:5673\nmanagement.tcp.port = 8080\nlog.console = true", {
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: `-rabbitmq_management load_definitions "${path}"`,
    RABBITMQ_ERLANG_COOKIE: "secret",
  });
  expect(config([], env)).toMatchObject({
    host: "127.0.0.2",
    port: 5673,
    management: { port: 8080 },
    definitions: { path },
    warnings: [
      expect.stringMatching(/^log.console in .*conf:3 is not/),
      "RABBITMQ_ERLANG_COOKIE is not supported and has no effect",
    ],
  });
  expect(config(["--port=1"], env).port).toBe(1);
});

it("only warns outside the profile", () => {
  expect(config([], { RABBITMQ_DEFAULT_USER: "a" })).toMatchObject({
    auth: { kind: "none" },
    warnings: ["RABBITMQ_DEFAULT_USER is ignored without AMQP_PROFILE=rabbitmq"],
  });
});

it("refuses a broken file, and a login that it cannot enforce", () => {
  expect(error([], environment("\n[{rabbit, []}]."))).toContain("rabbitmq.conf: invalid setting at line 2");
  expect(error([], environment("default_pass = $(UNSET)"))).toContain("uses the variable UNSET");
  expect(error([], environment("default_user = a", { NATS_URL: "nats://a" }))).toContain(
    "needs the embedded nats-server",
  );
});
