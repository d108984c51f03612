// SIGKILL in the middle of a move, for the gateway that serves the API and for `queue move`.

import { ServiceBusClient } from "@azure/service-bus";
import { afterEach, expect, it } from "vitest";
import { start } from "../../harness/gateways/command.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { inLongRun } from "../../harness/long-run.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { connectionString } from "../../harness/servicebus/entity-file.ts";
import { startCluster } from "../../harness/sites/cluster.ts";
import { startSite } from "../incident.ts";

const TOTAL = 10_000;
const ALL = Array.from({ length: TOTAL }, (_, n) => `${n}`);

afterEach(releaseAll);

it.each([
  { kind: "an AMQP queue", path: "queues/%2F", flags: [], depth: "messages", servers: 1 },
  { kind: "a Service Bus queue", path: "servicebus", flags: ["--servicebus"], depth: "active", servers: 1 },
  ...inLongRun({
    kind: "an AMQP queue on three servers",
    path: "queues/%2F",
    flags: [],
    depth: "messages",
    servers: 3,
  }),
])("neither loses nor repeats a message of $kind", async ({ path, flags, depth, servers }) => {
  const env =
    servers === 1
      ? { NATS_URL: (await startNats()).url }
      : { NATS_URL: (await startCluster()).urls, AMQP_STREAM_REPLICAS: "3" };
  const site = await startSite({ env });
  if (flags.length === 0) {
    for (const queue of ["bulk", "parked"]) await site.channel.assertQueue(queue);
    for (const body of ALL) site.channel.sendToQueue("bulk", Buffer.from(body));
    await site.channel.waitForConfirms();
  } else {
    const client = new ServiceBusClient(connectionString(site.gateway.port));
    const sender = client.createSender("bulk");
    for (let at = 0; at < TOTAL; at += 500)
      await sender.sendMessages(ALL.slice(at, at + 500).map((body) => ({ body: Buffer.from(body) })));
    await client.close();
  }
  const other = await startGateway({ env, args: ["--management-port", "0", "--servicebus"] });
  const http = new Http(managementUrl(other));
  const count = async (queue: string): Promise<number> => (await http.get(`${path}/${queue}`))[depth];

  const response = await fetch(`${site.http.url}/api/${path}/bulk/move`, {
    method: "POST",
    headers: { authorization: `Basic ${btoa("guest:guest")}`, accept: "application/x-ndjson" },
    body: JSON.stringify({ to_queue: "parked" }),
  });
  for await (const chunk of response.body?.values({ preventCancel: true }) ?? [])
    if (/"moved":[1-9]/.test(Buffer.from(chunk).toString())) break;
  await site.gateway.kill("SIGKILL");
  const afterGateway = await count("parked");
  expect(afterGateway).toBeGreaterThan(0);

  const args = ["queue", "move", "bulk", "--to", "parked", ...flags];
  const interrupted = start(args, env);
  await expect.poll(() => count("parked"), { interval: 25 }).toBeGreaterThan(afterGateway + 300);
  interrupted.kill("SIGINT");
  expect(await interrupted.end).toMatchObject({ code: 130, out: expect.stringMatching(/^moved [1-9]\d* of \d+/) });
  const afterInterrupt = await count("parked");

  const command = start(args, env);
  await expect.poll(() => count("parked"), { interval: 25 }).toBeGreaterThan(afterInterrupt + 300);
  command.kill("SIGKILL");
  await command.end;
  expect(await count("parked")).toBeLessThan(TOTAL);

  // What the killed processes held is ready again once their leases have ended.
  const finish = async (): Promise<number> => {
    await http.ask("POST", `${path}/bulk/move`, { to_queue: "parked" });
    return await count("bulk");
  };
  await expect.poll(finish, { interval: 500 }).toBe(0);
  const { out } = await start(["queue", "peek", "parked", "-n", `${2 * TOTAL}`, "--json", ...flags], env).end;
  const bodies = out
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line).payload);
  expect(bodies.toSorted((a, b) => a - b)).toEqual(ALL);
});
