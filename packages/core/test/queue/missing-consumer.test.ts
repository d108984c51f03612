// A client's operation waits while the leader rebuilds the queue's consumer, unless the leader cannot.
import { implicitFilter } from "@amqp/translator";
import { expect, it, onTestFinished, vi } from "vitest";
import { numberOf } from "./client.ts";
import { setStage } from "./stage.ts";

const stage = setStage("missing");

async function rebuild(): Promise<undefined> {
  const { site, name } = stage;
  const queueId = site.topology.queue(name)?.id ?? 0;
  await site.js.createConsumer({
    queue: name,
    filters: [implicitFilter(name)],
    revision: 1,
    queueId,
    deliversAll: true,
  });
}

it("a get outlasts a cluster that denies the consumer after several successful repairs", async () => {
  const isClustered = vi.spyOn(stage.site.js, "isClustered", "get").mockReturnValue(true);
  onTestFinished(() => isClustered.mockRestore());
  await stage.publish(1);
  await stage.site.js.deleteConsumer(stage.name);
  let repairs = 0;
  stage.site.repair = async () => (++repairs > 12 ? await rebuild() : undefined);
  expect(numberOf(await stage.take())).toBe(0);
});

it("a get fails with the cause if the repairs keep failing", async () => {
  await stage.site.js.deleteConsumer(stage.name);
  stage.site.repair = () => Promise.reject(new Error("maximum consumers limit reached"));
  await expect(stage.take()).rejects.toThrow("its consumer is missing in JetStream");
});
