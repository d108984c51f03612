// A connection without jobs leaves a stopping gateway early only if another gateway stays.
import { setTimeout as sleep } from "node:timers/promises";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { settle } from "../../src/amqp10/shutdown.ts";

it("a connection stays for the others' jobs if the successor is stopped at the same moment", async () => {
  const engine = { sessions: [], closed: false, unsettled: 0, owesReserved: false, stopReserving: vi.fn() };
  const nodes = { stopsAlone: true, stop: vi.fn(), leave: vi.fn() };
  const connection = { remote: "", hasConsumers: false, endCredit: vi.fn(), holdOutput: vi.fn(), isIdle: () => true };
  const othersFinished = Promise.withResolvers<void>();
  const stopping = settle(
    fake(engine),
    fake({
      ...nodes,
      get stopsAlone() {
        return nodes.stopsAlone;
      },
    }),
    async (party) => ("remote" in party ? await othersFinished.promise : undefined),
    fake(connection),
  );
  // The other gateway's announcement takes a round trip.
  await sleep(1);
  nodes.stopsAlone = false;
  await sleep(500);
  expect(nodes.leave).not.toHaveBeenCalled();
  othersFinished.resolve();
  await stopping;
  expect(nodes.leave).toHaveBeenCalled();
});
