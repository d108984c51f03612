// A real RabbitMQ with queues to move, and two gateways to which `migrate` moves them.
import { expect } from "vitest";
import { startRabbitMq } from "../clients/rabbitmq/rabbitmq.ts";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { freePorts } from "../harness/free-ports.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { type Started, start } from "../harness/gateways/command.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { startNats } from "../harness/nats/server.ts";
import { until } from "../harness/patience.ts";

export const QUEUES = Array.from({ length: 20 }, (_, n) => `orders.${n}`);
export const ALL = { configure: ".*", write: ".*", read: ".*" };
export const APP = { user: "app", password: "app-secret", vhost: "shop" };
export const GUEST = { user: "guest", password: "guest" };
const PRINT_MEMORY =
  "--import=data:text/javascript,process.on('exit',()=>console.error('maxRSS',process.resourceUsage().maxRSS))";

export type Site = Awaited<ReturnType<typeof openSite>>;

export async function openSite() {
  const [managementPort] = await freePorts(1);
  const rabbitUrl = await startRabbitMq(managementPort, ["rabbitmq_shovel", "rabbitmq_federation"]);
  const rabbit = new Http(`http://127.0.0.1:${managementPort}`);
  const tellRabbit = (method: string, path: string, body: object) =>
    rabbit.ask(method, path, body, { "content-type": "application/json" });
  const nats = await startNats();
  const env = { AMQP_PROFILE: "rabbitmq", AMQP_USER: "guest:guest", NATS_URL: nats.url };
  const leader = await startGateway({ env });
  const other = await bootGateway({ env, args: ["--management-port", "0"] });
  const http = new Http(managementUrl(other));
  // RabbitMQ reports its plugins with its first statistics.
  await until(async () => Array.isArray((await rabbit.ask("GET", "nodes")).body?.[0]?.enabled_plugins));
  const vhost = "shop";
  const definitions = {
    vhosts: [{ name: vhost }, { name: "closed" }],
    users: [{ name: "app", password: APP.password, tags: [] }],
    permissions: ["app", "guest"].map((user) => ({ user, vhost, ...ALL })),
    policies: [{ vhost, name: "day", pattern: "^orders\\.1$", definition: { "message-ttl": 86_400_000 } }],
    exchanges: [{ vhost, name: "orders", type: "topic", durable: true }],
    queues: [...QUEUES, "exact", "busy", "log"].map((name) => {
      const type = { "orders.0": "quorum", log: "stream" }[name] ?? "classic";
      return { vhost, name, durable: true, arguments: { "x-queue-type": type } };
    }),
    bindings: [...QUEUES, "exact"].map((name) => ({
      vhost,
      source: "orders",
      destination: name,
      destination_type: "queue",
      routing_key: `to.${name}`,
    })),
  };
  definitions.queues.push({
    vhost: "closed",
    name: "unread",
    durable: true,
    arguments: { "x-queue-type": "classic" },
  });
  expect((await tellRabbit("POST", "definitions", definitions)).status).toBe(204);
  await rabbit.ask("DELETE", "permissions/closed/guest");

  const onRabbit = async (as: typeof GUEST = APP) => await channelOf(await login(Number(new URL(rabbitUrl).port), as));
  const migrate = (...args: string[]): Started => {
    const url = rabbit.url.replace("//", "//guest:guest@");
    return start(["migrate", url, ...args], { NATS_URL: other.natsUrl, NODE_OPTIONS: PRINT_MEMORY });
  };
  return { rabbitUrl, rabbit, tellRabbit, onRabbit, nats, leader, other, http, migrate };
}
