// The removal of a route waits only for the queues whose dead letters it may affect, and only once for each cause.
import type { Parts } from "@amqp/harness/fake.ts";
import type { Exchange, QueuePolicy } from "@amqp/topology";
import { expect, it, vi } from "vitest";
import { storeLettersBefore, unbinding } from "../../src/host/route-removal.ts";
import { ConsumerMissing } from "../../src/storage/consumer-state.ts";

const DEAD_LETTER = { exchange: "dlx", key: "job.dead" };

function site(policy: QueuePolicy, exchange: Parts<Exchange> = {}) {
  const queue = { name: "jobs", id: 1, state: "ready", level: undefined, exclusive: null as object | null };
  const record = Object.assign(queue, { policy: { deadLetter: DEAD_LETTER, ...policy } });
  const source = { deliveries: { returned: 0 }, finishDeadLetters: vi.fn().mockResolvedValue(undefined) };
  const lastSequence = vi.fn().mockResolvedValue(7);
  const isAlive = vi.fn().mockReturnValue(true);
  const context = {
    topology: {
      queues: () => [record],
      queue: () => record,
      exchange: (name: string) => ({ name, kind: "topic", autoDelete: false, ...exchange }),
      routed: { from: () => [] },
    },
    localQueues: { find: () => source, of: () => source },
    jetstream: { lastSequence },
    gateways: { isAlive },
  };
  // Cast: these plain objects answer undefined for the optional fields of records.
  const unbind = (from: string, key: string) => storeLettersBefore(context as never, unbinding(from, key));
  return { record, source, lastSequence, isAlive, unbind };
}

it.for<[string, string, QueuePolicy, Parts<Exchange>, boolean]>([
  ["dlx", "job.*", {}, {}, true],
  ["dlx", "other.*", {}, {}, false],
  ["dlx", "other.*", {}, { kind: "fanout" }, true],
  ["dlx", "other.*", {}, { autoDelete: true }, true],
  ["dlx", "other.*", { deadLetter: { exchange: "dlx" } }, {}, true],
  ["other", "#", {}, {}, false],
  ["other", "#", {}, { alternate: "other" }, true],
])("an unbind from %s with the key %s waits for a queue with %j, of an exchange with %j: %s", async (row) => {
  const [from, key, policy, exchange, waits] = row;
  const { source, unbind } = site(policy, exchange);
  source.deliveries.returned++;
  await unbind(from, key);
  expect(source.finishDeadLetters).toHaveBeenCalledTimes(Number(waits));
});

it("waits again only after another rejection, or another message for a queue that can overflow", async () => {
  const waitsOf = async (policy: QueuePolicy): Promise<number[]> => {
    const { source, lastSequence, unbind } = site(policy);
    const steps = [vi.fn(), vi.fn(), () => source.deliveries.returned++, () => lastSequence.mockResolvedValue(8)];
    const waits: number[] = [];
    for (const step of steps) {
      step();
      await unbind("dlx", "#");
      waits.push(source.finishDeadLetters.mock.calls.length);
    }
    return waits;
  };
  expect(await waitsOf({ ttl: 1 })).toEqual([0, 0, 1, 1]);
  expect(await waitsOf({ maxLength: 1 })).toEqual([1, 1, 2, 3]);
});

it("passes over a damaged queue and one whose gateway has gone, but fails in an outage", async () => {
  const { record, source, lastSequence, isAlive, unbind } = site({ maxLength: 1 });
  source.finishDeadLetters.mockRejectedValue(new Error("NATS is away"));
  await expect(unbind("dlx", "#")).rejects.toThrow("NATS is away");
  source.finishDeadLetters.mockRejectedValue(new ConsumerMissing("no consumer"));
  await expect(unbind("dlx", "#")).resolves.toBeUndefined();
  record.exclusive = {};
  lastSequence.mockResolvedValue(8);
  isAlive.mockReturnValueOnce(true).mockReturnValue(false);
  source.finishDeadLetters.mockReturnValue(new Promise(() => undefined));
  await expect(unbind("dlx", "#")).resolves.toBeUndefined();
});
