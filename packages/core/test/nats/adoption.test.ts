// Which bucket may adopt a stream without a recorded owner.

import { startNats } from "@amqp/harness/nats/server.ts";
import { Requests, unguarded } from "@amqp/jetstream/internal";
import { jetstreamManager } from "@nats-io/jetstream";
import { expect, it, onTestFinished, vi } from "vitest";
import { adoptionRefusal, withAdoptionLock } from "../../src/nats/provision/adoption.ts";
import { JetStreamUnavailable } from "../../src/ports/jetstream.ts";

async function stage() {
  const server = await startNats();
  onTestFinished(() => server.stop());
  const client = await server.connect();
  const manager = await jetstreamManager(client);
  await manager.streams.add({ name: "AMQP", subjects: ["amqp.>"] });
  const api = new Requests(unguarded(client), { domain: undefined, writeTimeout: 30_000, readTimeout: 30_000 });
  return { client, manager, api };
}

it("a stream belongs to the bucket with its queues, or else to the one that a gateway has used", async () => {
  const { client, manager, api } = await stage();
  for (const name of ["own", "other"]) await manager.streams.add({ name: `KV_${name}`, subjects: [`$KV.${name}.>`] });
  await manager.consumers.add("AMQP", {
    durable_name: "a",
    ack_policy: "explicit",
    metadata: { "amqp-queue-id": "7" },
  });
  const config = { durable_name: "t@b", ack_policy: "explicit", metadata: { "amqp-queue-id": "8" } };
  await api.write("CONSUMER.CREATE.AMQP.t@b", { stream_name: "AMQP", config });
  for (const [key, record, evidence] of [
    ["other.fleet", {}, undefined],
    ["other.fleet", { clean: false }, "used last"],
    ["own.q.a", { id: 6 }, "used last"],
    ["own.q.a", { id: 7 }, undefined],
    ["other.q.a", { id: 5 }, undefined],
    ["other.q.a", { id: 7 }, undefined],
    ["other.o.t.q.b", { id: 8 }, "its queue t@b"],
    ["own.q.a", { id: 6 }, "its queue a"],
  ] as const) {
    await client.request(`$KV.${key}`, JSON.stringify(record), { timeout: 30_000 });
    expect(await adoptionRefusal(api, { stream: "AMQP", bucket: "own" }), key).toEqual(
      evidence && expect.stringContaining(evidence),
    );
  }
});

it("one bucket at a time adopts a stream", async () => {
  const { api } = await stage();
  const lock = (bucket: string, work: () => Promise<unknown>) =>
    withAdoptionLock(api, { stream: "AMQP", root: "amqp", bucket }, work);
  const adopt = vi.fn();
  await lock("own", () => expect(lock("other", adopt)).rejects.toThrow("is being adopted"));
  expect(adopt).not.toHaveBeenCalled();
  await lock("other", adopt);
  vi.spyOn(api, "write").mockRejectedValue(new JetStreamUnavailable("silent"));
  await expect(lock("own", adopt)).rejects.toThrow("silent");
  expect(adopt).toHaveBeenCalledOnce();
});
