// The image opens itself to anonymous clients only for development, and never beside logins or keys.

import { temporaryFolder } from "@amqp/harness/owned.ts";
import { expect, it } from "vitest";
import { withImageDefaults } from "../../src/config/image/image.ts";
import { gatherSettings } from "../../src/config/sources/gather.ts";
import { read } from "../../src/config/sources/values.ts";

it.for([
  ["serve", {}, false],
  ["serve", { AMQP_SERVICEBUS_CONFIG: '{"UserConfig":{}}' }, true],
  ["serve", { AMQP_SERVICEBUS_CONFIG: "Config.json" }, false],
  ["serve", { AMQP_SERVICEBUS_CONFIG: '{"UserConfig":{}}', AMQP_SERVICEBUS_EMULATOR: "1" }, false],
  ["dev", {}, true],
  ["dev", { AMQP_USER: "ada:secret" }, false],
  ["dev", { AMQP_AUTH: "jwt" }, false],
  ["dev", { AMQP_SERVICEBUS_KEYS: "keys.json" }, false],
  ["dev", { AMQP_HOST: "127.0.0.1" }, false],
  ["dev", { AMQP_IMAGE_DEFAULTS: "0" }, false],
  ["dev", { RABBITMQ_DEFAULT_USER: "ada" }, false],
] as const)("%s with %j allows anonymous clients: %s", ([command, settings, isOpen]) => {
  const env = { AMQP_IMAGE_DEFAULTS: "1", AMQP_HOST: "0.0.0.0", ETC_RABBITMQ: temporaryFolder("etc"), ...settings };
  const { given } = withImageDefaults(gatherSettings({}, env), env, command === "dev");
  expect(read(given, "allowAnonymous") === true).toBe(isOpen);
});
