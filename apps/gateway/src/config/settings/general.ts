/** The settings of the process and its AMQP port. */

import { group } from "./setting.ts";
import { choice, integer, PORT_OR_NONE } from "./setting-types.ts";

/** The log levels, most severe first. */
export const LOG_LEVELS = ["fatal", "error", "warn", "info", "debug", "trace", "silent"] as const;

export const GENERAL_SETTINGS = group("General", {
  config: {
    env: "AMQP_CONFIG",
    flag: "--config",
    value: "FILE",
    isBasic: true,
    about:
      "TOML file with settings, keyed by flag name without the leading --: port = 5672 (docs/operators/settings.md)",
  },
  port: {
    env: "CLOUD_AMQP_PORT",
    flag: "--port",
    value: "PORT",
    fallback: "5672",
    type: PORT_OR_NONE,
    isBasic: true,
    about:
      "port for AMQP without TLS; 0 selects a free port, none disables it; only dev also reads AMQP_PORT, which clients and Kubernetes set for their own use",
  },
  host: {
    env: "AMQP_HOST",
    flag: "--host",
    value: "ADDRESS",
    fallback: "localhost",
    isBasic: true,
    about:
      "address to listen on (localhost is 127.0.0.1 and ::1); any but a loopback address requires AMQP_USER, AMQP_SERVICEBUS_KEYS, AMQP_AUTH or AMQP_ALLOW_ANONYMOUS=1",
  },
  workers: {
    env: "AMQP_WORKERS",
    flag: "--workers",
    value: "1-64",
    fallback: "1",
    type: integer(1, 64),
    about: "number of processes that share the port",
  },
  logLevel: {
    env: "LOG_LEVEL",
    flag: "--log-level",
    value: "LEVEL",
    fallback: "info",
    type: choice(...LOG_LEVELS),
    isBasic: true,
    about: "lowest level that is logged: fatal, error, warn, info, debug, trace or silent; commands default to warn",
  },
});
