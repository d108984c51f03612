// A client's operation waits while the leader rebuilds the queue's consumer, unless the leader cannot.
import { setTimeout as sleep } from "node:timers/promises";
import { implicitFilter } from "@amqp/translator";
import { expect, it } from "vitest";
import { numberOf } from "./client.ts";
import { setStage } from "./stage.ts";

const stage = setStage("missing");

it("a get outlasts a repair that has to wait for an election", async () => {
  const { site, name } = stage;
  await stage.publish(1);
  await site.js.deleteConsumer(name);
  site.repair = async () => {
    await sleep(3_000);
    const queueId = site.topology.queue(name)?.id ?? 0;
    await site.js.createConsumer({
      queue: name,
      filters: [implicitFilter(name)],
      revision: 1,
      queueId,
      deliversAll: true,
    });
  };
  expect(numberOf(await stage.take())).toBe(0);
});

it("a get fails with the cause if the repairs keep failing", async () => {
  await stage.site.js.deleteConsumer(stage.name);
  stage.site.repair = () => Promise.reject(new Error("maximum consumers limit reached"));
  await expect(stage.take()).rejects.toThrow("its consumer is missing in JetStream");
});
