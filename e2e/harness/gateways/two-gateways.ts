// Two gateways under the RabbitMQ profile, for all tests of a file. The second one serves the management API and does
// not lead.
import { afterAll, beforeAll } from "vitest";
import { channelOf, login } from "../amqplib/logins.ts";
import { releaseAll } from "../owned.ts";
import type { BootedGateway, BootOptions } from "./booted.ts";
import { Http, managementUrl } from "./http.ts";

/** `start` is `bootGateway`, or `startGateway` where a test needs processes. */
export function twoGateways<Gateway extends BootedGateway>(start: (options: BootOptions) => Promise<Gateway>) {
  const gateways: Gateway[] = [];
  const gateway = (number: number) => gateways[number] as Gateway;
  beforeAll(async () => {
    const env = { AMQP_PROFILE: "rabbitmq" };
    gateways.push(await start({ env }));
    gateways.push(await start({ env: { ...env, NATS_URL: gateway(0).natsUrl }, args: ["--management-port", "0"] }));
  });
  afterAll(releaseAll);
  const connect = (number = 0, vhost = "/") => login(gateway(number).port, { user: "guest", password: "guest", vhost });
  return {
    gateway,
    connect,
    open: async (number = 0, vhost = "/") => await channelOf(await connect(number, vhost)),
    http: () => new Http(managementUrl(gateway(1))),
  };
}
