// A gateway that returns after a pause must not serve beside gateways, or records, of the other profile.
import process from "node:process";
import { afterEach, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";

afterEach(releaseAll);

it.for([
  ["runs", /AMQP_PROFILE is hip here and rabbitmq on the running gateways/],
  ["has left a length limit", /queue 'capped' in vhost '.' needs AMQP_PROFILE=rabbitmq/],
] as const)("a resumed gateway exits if one with the RabbitMQ profile %s", async ([state, cause]) => {
  const env = { NATS_URL: (await startNats()).url };
  const paused = await startGateway({ env });
  process.kill(paused.pid, "SIGSTOP");
  try {
    const other = await bootGateway({ env: { ...env, AMQP_PROFILE: "rabbitmq" } });
    const channel = await channelOf(await login(other.port, { user: "guest", password: "guest" }));
    if (state !== "runs") await channel.assertQueue("capped", { maxLength: 1 }).then(() => other.stop());
  } finally {
    process.kill(paused.pid, "SIGCONT");
  }
  const log = (): string => JSON.stringify(paused.lines);
  await until(() => cause.test(log()) || log().includes("this gateway has a lease again"));
  expect(log(), "the gateway serves again").toMatch(cause);
  expect(await paused.exited).toMatchObject({ code: 1 });
});
