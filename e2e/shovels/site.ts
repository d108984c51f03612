// A gateway as a process that leads and runs the shovels, and a second one that serves the clients.
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";

export const EVENTS = { "nats-mode": "events" };

export async function serve(given: Record<string, string>) {
  const gateway = await bootGateway({
    env: { AMQP_PROFILE: "rabbitmq", ...given },
    args: ["--management-port", "0"],
  });
  /** The connection ends with the test. */
  const open = async () => await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
  return { gateway, open, channel: await open(), http: new Http(managementUrl(gateway)) };
}

export async function leaderAndOther(env: Record<string, string>) {
  const leader = await startGateway({ env: { AMQP_PROFILE: "rabbitmq", ...env } });
  return { leader, ...(await serve(env)) };
}
