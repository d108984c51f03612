// Starts the gateway with the nats-server beside this file, unless NATS_SERVER_BIN names another.
import { join } from "node:path";

process.env.NATS_SERVER_BIN ||= join(import.meta.dirname, `nats-server${process.platform === "win32" ? ".exe" : ""}`);
await import(new URL("../gateway/bin/amqp-gateway.js", import.meta.url).href);
