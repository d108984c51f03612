// Monitoring of many virtual hosts on one stream.
import { startTestBroker } from "@amqp/gateway";
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { Http } from "../harness/gateways/http.ts";

it("charts all virtual hosts, without listing the stream's consumers once for each", async () => {
  const vhosts = Array.from({ length: 22 }, (_, index) => `v${index}`);
  await using broker = await startTestBroker({ args: ["--profile=rabbitmq", `--vhosts=${vhosts}`] });
  const http = new Http(broker.managementUrl ?? "");
  for (const vhost of vhosts)
    await http.ask("PUT", `queues/${vhost}/jobs`, { arguments: { "x-queue-type": "quorum" } });
  const message = { routing_key: "jobs", payload: "m", payload_encoding: "string", properties: {} };
  await http.ask("POST", "exchanges/v21/amq.default/publish", message);
  const nats = await connect({ servers: broker.natsUrl });
  onTestFinished(() => nats.close());
  const lists = nats.subscribe("$JS.API.CONSUMER.LIST.>");
  await nats.flush();
  expect(await http.get("overview")).toMatchObject({ queue_totals: { messages_ready: 1 } });
  await nats.flush();
  expect(lists.getReceived()).toBeLessThan(vhosts.length);
  await expect.poll(() => http.get("overview/history"), { interval: 500 }).not.toEqual([]);
});
