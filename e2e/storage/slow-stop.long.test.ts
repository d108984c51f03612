// The stop of an embedded server with so many queues that it takes over 20 seconds, nearly all of them idle.
import { afterAll, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { releaseAll } from "../harness/owned.ts";

afterAll(releaseAll);

it("waits for a server that closes 2,000 queues", async () => {
  const gateway = await startGateway();
  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
  for (let n = 0; n < 2_000; n++) await channel.assertQueue(`queue-${n}`);
  expect(await gateway.kill("SIGTERM")).toMatchObject({ code: 0 });
  const log = gateway.lines.map(({ msg }) => msg);
  expect(log.filter((text) => /Server Exiting|killing|shutdown failed/.test(text))).toEqual(["Server Exiting.."]);
});

it("kills a server that hangs, and says so", async () => {
  const gateway = await startGateway();
  process.kill(Number(gateway.lines.find(({ msg }) => msg.startsWith("embedded nats-server runs"))?.pid), "SIGSTOP");
  await gateway.kill("SIGTERM");
  expect(gateway.lines.map(({ msg }) => msg).join()).toContain("killing it");
});
