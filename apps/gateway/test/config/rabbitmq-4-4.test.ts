/** The keys of rabbitmq.conf that RabbitMQ 4.3 and 4.4 have added or renamed. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { Site } from "../site.ts";
import { config, type Env, error } from "./parsed.ts";

const OAUTH =
  "auth_backends.1 = oauth2\nauth_oauth2.resource_server_id = a\nauth_oauth2.issuer = https://issuer.example\n";
const site = new Site("rabbitmq-4-4");

function withConf(conf: string): Env {
  const path = join(site.folder, "rabbitmq.conf");
  writeFileSync(path, conf);
  return { AMQP_PROFILE: "rabbitmq", RABBITMQ_CONFIG_FILE: path, AMQP_MANAGEMENT_PORT: "0", AMQP_USER: "a:b" };
}

it.for([
  ["max_connections = 70", "connection_max = 70"],
  ["max_channels_per_connection = 70", "channel_max = 70"],
  ["max_channels = 70", "channel_max = 70"],
  ["connection_max = 90\nmax_connections = 70", "connection_max = 70"],
])("%j has the effect of %j", ([renamed = "", former = ""]) => {
  const { limits, warnings } = config([], withConf(renamed));
  expect({ limits, warnings }).toEqual({ limits: config([], withConf(former)).limits, warnings: [] });
  expect(Object.values(limits)).toContain(70);
});

it.for([
  ["listeners.tcp.1 = unix:/run/rabbitmq.sock:0", /Unix socket.*127\.0\.0\.1/],
  ["management.listeners.tcp.1 = 127.0.0.1:15672", /restricts access.*management\.tcp\.ip/],
  ["management.listeners.ssl.1 = 15671", /restricts access.*management\.ssl\./],
  ["max_conections = 5", /write max_connections/],
  [
    "ssl_options.supported_groups.1 = x25519\nlisteners.ssl.1 = 5671\nssl_options.certfile = a.pem",
    /supported_groups.*proxy/,
  ],
  [`${OAUTH}auth_oauth2.scope_pattern_syntax = regex`, /scope_pattern_syntax.*remove it/],
  [`${OAUTH}auth_oauth2.require_exp = false`, /require_exp.*remove it/],
] as const)("%j stops the start with its remedy", ([conf, remedy]) => {
  expect(error([], withConf(conf))).toMatch(remedy);
});

it("a listener for metrics stops the start only if the ops port serves other machines", () => {
  const env = withConf("prometheus.listeners.tcp.1 = 127.0.0.1:15692");
  expect(error([], { ...env, AMQP_OPS_HOST: "0.0.0.0" })).toMatch(/restricts access.*prometheus\.tcp\.ip/);
  expect(config([], { ...env, AMQP_OPS_HOST: "127.0.0.1" }).warnings).toHaveLength(1);
});

it.for([
  ["listeners.startup_delay = 10", /not supported and has no effect/],
  ["listeners.tcp.1 = unix:/run/rabbitmq.sock:0\nlisteners.tcp.2 = 5673", /listeners\.tcp\.1 .* is not opened/],
  ["channel_tx_message_max = 100", /clients can exceed this limit/],
  ["management.polling_consumer.max_messages = 10", /clients can exceed this limit/],
  ["policies.max_definition_size = 100", /clients can exceed this limit/],
  ["consumer_timeout_response = notify_consumer", /closes the consumer's channel/],
  ["password_hashing_module = rabbit_password_hashing_pbkdf2_sha256", /salted SHA-256.*password_hash/],
] as const)("%j starts with a warning", ([conf, warning]) => {
  expect(config([], withConf(conf)).warnings).toEqual([expect.stringMatching(warning)]);
});

it.for(["verify_issuer", "verify_https_endpoints"])("the discovery option %s is refused with its remedy", (name) => {
  expect(error([], withConf(`${OAUTH}auth_oauth2.discovery.${name} = false`))).toMatch(/not supported.*remove it/);
});
