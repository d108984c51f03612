// A gateway on a leaf node, with JetStream in the hub's domain. The leaf closes its link at any message above
// max_payload.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { expect, it } from "vitest";
import { freePort } from "../harness/free-ports.ts";
import { start } from "../harness/gateways/command.ts";
import { openNats } from "../harness/nats/client.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connect, connectionString } from "../harness/servicebus/namespace.ts";
import { runScenario } from "../harness/sites/scenario.ts";
import { burst, channelOn, consume, gateway, server } from "../harness/sites/site.ts";

const LARGE_BYTES = 1_040_000;

/** The gateway's login has the permissions that docs/operators/deployment.md lists, with the hub's domain. */
async function openLeaf(hubServers: number = 1) {
  const routePorts = await Promise.all(Array.from({ length: hubServers }, freePort));
  const routes = routePorts.map((each) => `"nats://127.0.0.1:${each}"`);
  const port = await freePort();
  const [hub] = await Promise.all(
    routePorts.map((own, i) =>
      server(`server_name: hub${i}
        jetstream { domain: hub }
        leafnodes { listen: "127.0.0.1:${i === 0 ? port : -1}", no_advertise: true }
        ${hubServers > 1 ? `cluster { name: hub, listen: "127.0.0.1:${own}", routes: [${routes}] }` : ""}`),
    ),
  );
  const manual = readFileSync(new URL("../../docs/operators/deployment.md", import.meta.url), "utf8");
  const permissions = /^permissions \{.*?^\}/ms
    .exec(manual)?.[0]
    .replace('"$JS.API.>"', '"$JS.hub.API.>", "amqp-sb.>", "amqp-sb-changed"')
    .replace("subscribe: [", 'subscribe: ["amqp-sb-changed", ');
  const logFile = join(temporaryFolder("leaf"), "log");
  const leaf = await server(`log_file: "${logFile}"
    jetstream { domain: leaf }
    leafnodes { remotes: [{ url: "nats://127.0.0.1:${port}" }] }
    authorization { users: [{ user: gateway, password: p, ${permissions} }] }`);
  const env = {
    NATS_URL: leaf.url,
    NATS_JS_DOMAIN: "hub",
    NATS_USER: "gateway",
    NATS_PASSWORD: "p",
    AMQP_STREAM_REPLICAS: `${hubServers}`,
  };
  await until(async () => (await start(["check"], env).end).code === 0);
  return { env, hubUrl: hub?.url ?? "", log: () => readFileSync(logFile, "utf8") };
}

it("runs the scenario with messages near max_payload", async () => {
  const { env, log } = await openLeaf();
  await runScenario({ port: (await gateway(env)).port, bodyBytes: LARGE_BYTES });
  expect(log()).not.toMatch(/maximum payload|violation/i);
});

it("names the leaf link at the start if that link does not pass the answers", async () => {
  const port = await freePort();
  await server(`jetstream { domain: hub }\nleafnodes { listen: "127.0.0.1:${port}" }`);
  const remote = `{ url: "nats://127.0.0.1:${port}", deny_imports: "_AMQP.>", deny_exports: "_AMQP.>" }`;
  const leaf = await server(`jetstream { domain: leaf }\nleafnodes { remotes: [${remote}] }`);
  const client = await leaf.connect();
  await until(() => client.request("$JS.hub.API.INFO").then(Boolean, () => false));
  await client.close();
  const env = { NATS_URL: leaf.url, NATS_JS_DOMAIN: "hub", AMQP_NATS_TIMEOUT: "1" };
  await expect(gateway(env)).rejects.toThrow("any leaf link allow $JS.API.> and _AMQP.>");
});

it.each([1, 3])("keeps the link to a hub of %i while large messages wait", async (servers) => {
  const { env, hubUrl, log } = await openLeaf(servers);
  const booted = await gateway(env);
  const channel = await channelOn(booted);
  for (const queue of ["first", "waiting"]) await channel.assertQueue(queue);
  await burst(channel, "first", 1, 1);
  await burst(channel, "waiting", 1, LARGE_BYTES);
  await consume(channel, "first", 1);
  const natsClient = await openNats(hubUrl);
  // The trim has to find the waiting message.
  await expect.poll(natsClient.messages).toBe(1);
  await natsClient.close();
  const sender = connect(connectionString(booted.port)).createSender("jobs");
  const sequences = await sender.scheduleMessages(
    { body: Buffer.alloc(LARGE_BYTES) },
    new Date(Date.now() + 3_600_000),
  );
  await runScenario({ port: booted.port });
  await sender.cancelScheduledMessages(sequences);
  await consume(channel, "waiting", 1);
  expect(log()).not.toMatch(/maximum payload/i);
});

it("lists subjects that fit into a reply, and keeps the link when they do not", async () => {
  const { env, log } = await openLeaf();
  const { port } = await gateway(env);
  const administration = new ServiceBusAdministrationClient(connectionString(port), {
    retryOptions: { maxRetries: 0 },
  });
  const name = "q".repeat(250);
  await administration.createQueue(name, { requiresSession: true });
  const sender = connect(connectionString(port)).createSender(name);
  const scheduledEnqueueTimeUtc = new Date(Date.now() + 3_600_000);
  const messages = Array.from({ length: 2_000 }, () => ({ body: "", sessionId: "s", scheduledEnqueueTimeUtc }));
  await sender.sendMessages(messages);
  expect(await administration.getQueueRuntimeProperties(name)).toMatchObject({ scheduledMessageCount: 2_000 });
  await sender.sendMessages(messages);
  expect(await administration.getQueueRuntimeProperties(name)).toMatchObject({ scheduledMessageCount: 4_000 });
  const listed = await start(["servicebus", "list"], env).end;
  expect(listed).toMatchObject({ code: 1, err: expect.stringContaining("max_payload") });
  await administration.deleteQueue(name);
  expect(log()).not.toMatch(/maximum payload/i);
});
