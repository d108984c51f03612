// One limit for the durable queues of all virtual hosts and the Service Bus entities, on two gateways.
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { afterAll, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { runCommand, start } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { connectionString, entityFile } from "../harness/servicebus/entity-file.ts";

afterAll(releaseAll);

it.for(["0", "1"])("refuses queues and entities beyond the limit (a stream for each vhost: %s)", async (perVhost) => {
  const env = {
    ...{ NATS_URL: (await startNats()).url, AMQP_VHOSTS: "shop", AMQP_STREAM_PER_VHOST: perVhost },
    ...{ AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "filed" }]), AMQP_SERVICEBUS_ADMIN_PORT: "none" },
    ...{ AMQP_MAX_REPLICATED_QUEUES: "5", AMQP_MANAGEMENT_PORT: "0" },
  };
  const [first, second] = [await bootGateway({ env }), await bootGateway({ env })];
  const channel = async (vhost = "/") =>
    await channelOf(await login(second.port, { user: "guest", password: "guest", vhost }));
  const entities = new ServiceBusAdministrationClient(connectionString(first.port), {
    retryOptions: { maxRetries: 0 },
  });
  const check = async () => (await runCommand(["check"], { NATS_URL: env.NATS_URL })).out;
  await (await channel()).assertQueue("kept");
  await entities.createTopic("events");
  await entities.createSubscription("events", "billing");
  expect(await check()).toMatch(/^ok +replicated queues +3 of 5/m);

  const http = new Http(managementUrl(second));
  const queues = ["kept", "x", "y", "z"].map((name) => ({ name, vhost: name === "z" ? "shop" : "/", durable: true }));
  const definitions = { queues, exchanges: [{ name: "early", vhost: "/", type: "topic" }] };
  const reason = /nothing was imported.*3 more would exceed its limit of 5.*AMQP_MAX_REPLICATED_QUEUES/s;
  expect((await http.ask("POST", "definitions", definitions)).body.reason).toMatch(reason);
  const importing = start(["definitions", "import", "-"], { NATS_URL: env.NATS_URL }, JSON.stringify(definitions));
  expect((await importing.end).err).toMatch(reason);
  expect((await http.ask("GET", "exchanges/%2F/early")).status).toBe(404);

  const racing = await Promise.allSettled(
    ["a", "b", "c", "d"].map(async (name) => (await channel("shop")).assertQueue(name)),
  );
  expect(racing.filter(({ status }) => status === "fulfilled")).toHaveLength(2);
  expect(await check()).toMatch(/^warning +replicated queues +5 of 5: delete queues/m);
  await expect((await channel()).assertQueue("more")).rejects.toThrow(/506.*AMQP_MAX_REPLICATED_QUEUES.*raise it/);
  await expect(entities.createQueue("more")).rejects.toThrow("AMQP_MAX_REPLICATED_QUEUES");
  expect((await http.ask("PUT", "queues/%2F/more", { durable: true })).body.reason).toContain(
    "AMQP_MAX_REPLICATED_QUEUES",
  );
  const larger = { ...env, AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "filed" }, { Name: "more" }]) };
  expect(await refusalToBoot({ env: larger })).toContain("AMQP_MAX_REPLICATED_QUEUES");

  const open = await channel();
  await open.assertQueue("kept");
  await open.assertQueue("", { exclusive: true });
  await entities.deleteTopic("events");
  await open.assertQueue("more");
  await open.deleteQueue("more");
  await entities.createQueue("more");
  await Promise.all([first.stop(), second.stop()]);
});
