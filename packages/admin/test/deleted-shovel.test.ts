// A shovel that is deleted during its start creates nothing afterwards.

import { bootGateway } from "@amqp/harness/gateways/booted.ts";
import { Http, managementUrl } from "@amqp/harness/gateways/http.ts";
import { Management } from "@amqp/protocols";
import { expect, it, onTestFinished, vi } from "vitest";
import { Pump } from "../src/shovels/pump.ts";

const uri = "amqp:///%2F";
const SHOVELS = {
  inlet: { "src-uri": uri, "src-queue": "jobs", "dest-uri": uri, "dest-exchange": "amq.topic", "reconnect-delay": 1 },
  "shovel from a queue": { "src-uri": uri, "src-queue": "jobs", "dest-uri": uri, "dest-exchange": "amq.topic" },
  "shovel to a queue": { "src-uri": uri, "src-exchange": "amq.topic", "dest-uri": uri, "dest-queue": "jobs" },
  "event shovel": {
    ...{ "src-protocol": "nats", "src-subject": "events", "nats-mode": "events" },
    ...{ "dest-uri": uri, "dest-queue": "jobs" },
  },
};

it.for(Object.entries(SHOVELS))("a deleted %s does not bring back its deleted queue", async ([, value]) => {
  const running = await bootGateway({ env: { AMQP_PROFILE: "rabbitmq", AMQP_MANAGEMENT_PORT: "0" } });
  onTestFinished(() => running.stop());
  onTestFinished(() => void vi.restoreAllMocks());
  const http = new Http(managementUrl(running));
  await http.ask("PUT", "queues/%2F/jobs", { durable: true });

  // The shovel's search for its queue lasts until the operator has deleted both.
  const deleted = Promise.withResolvers<void>();
  const search = vi.spyOn(Management.prototype, "queue").mockImplementationOnce(async function (
    this: Management,
    name,
  ) {
    await deleted.promise;
    return await this.queue(name);
  });
  const stop = vi.spyOn(Pump.prototype, "stop");
  expect((await http.ask("PUT", "parameters/shovel/%2F/jobs", { value })).status).toBe(201);
  await expect.poll(() => search).toHaveBeenCalled();
  await http.ask("DELETE", "parameters/shovel/%2F/jobs");
  await http.ask("DELETE", "queues/%2F/jobs");
  deleted.resolve();

  await expect.poll(() => stop).toHaveResolved();
  // The own queue of a shovel from an exchange goes with the next sweep.
  await expect.poll(() => http.get("queues")).toEqual([]);
});
