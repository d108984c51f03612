// Starts the brokers that the features are timed on, each with a login, and with TLS and its management API on free
// ports.

import { resolve } from "node:path";
import { startRabbitMqWith } from "../../e2e/clients/rabbitmq/rabbitmq.ts";
import { Authority, pem } from "../../e2e/harness/authority.ts";
import { freePorts } from "../../e2e/harness/free-ports.ts";
import type { GatewayOptions } from "../../e2e/harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../e2e/harness/gateways/http.ts";
import { familyOf } from "../processes.ts";
import { startOurs } from "../targets.ts";

export interface Broker {
  readonly title: string;
  readonly port: number;
  readonly tlsPort: number | undefined;
  /** The certificate of the authority that its TLS clients trust. */
  readonly ca: string;
  readonly http: Http;
  /** The processes whose CPU time counts. */
  readonly pids: readonly number[];
  /** RabbitMQ has none. */
  readonly gateway?: { readonly bin: string; readonly natsUrl: string; readonly natsSeedFile: string };
}

/** The gateway of a built checkout. */
export interface Checkout extends Broker {
  readonly folder: string;
  readonly gateway: NonNullable<Broker["gateway"]>;
  stop(): Promise<void>;
}

export async function startCheckout(title: string, checkout: string, more: GatewayOptions = {}): Promise<Checkout> {
  const authority = new Authority();
  const { cert, key } = authority.issue("localhost");
  const bin = resolve(checkout, "apps/gateway/bin/amqp-gateway.js");
  const ports = ["--management-port=0", "--tls-port=0", "--servicebus-admin-port=none"];
  const access = ["--user=guest:guest", "--servicebus-emulator-key=always", `--tls-cert=${cert}`, `--tls-key=${key}`];
  const args = ["--profile=rabbitmq", "--servicebus", ...access, ...ports, ...(more.args ?? [])];
  const { gateway, stop } = await startOurs({ ...more, program: [process.execPath, bin], args });
  const { port, tlsPort, natsUrl, pid, dataDir } = gateway;
  const [http, natsSeedFile] = [new Http(managementUrl(gateway)), resolve(dataDir, "gateway.nk")];
  return {
    title,
    port,
    tlsPort,
    ca: pem(authority.ca),
    http,
    pids: familyOf(pid),
    gateway: { bin, natsUrl, natsSeedFile },
    folder: checkout,
    stop,
  };
}

export async function startRabbitMq(): Promise<Broker> {
  const authority = new Authority();
  const { cert, key } = authority.issue("localhost");
  const [tlsPort, httpPort] = await freePorts(2);
  const conf = `listeners.ssl.1 = 127.0.0.1:${tlsPort}\nssl_options.certfile = ${cert}\nssl_options.keyfile = ${key}`;
  const plugins = ["rabbitmq_shovel_management", "rabbitmq_consistent_hash_exchange"];
  const { url, pid } = await startRabbitMqWith(conf, httpPort, plugins, /* erlangFlags */ "");
  const http = new Http(`http://127.0.0.1:${httpPort}`);
  return { title: "RabbitMQ", port: Number(new URL(url).port), tlsPort, ca: pem(authority.ca), http, pids: [pid()] };
}
