// Whom a trouble of the storage names, and the time until the storage is full.
import { expect, it } from "vitest";
import type { Keeper } from "../src/health/largest.ts";
import { withStorageCauses } from "../src/health/storage-causes.ts";
import { trouble } from "../src/health/troubles.ts";

const stream = { name: "AMQP", bytes: 900, maxBytes: 1_000, limitedBy: "stream", queue: undefined } as const;
const queue = (name: string, bytes: number, stream: string = "AMQP"): Keeper => ({
  ...{ kind: "queue", vhost: "shop", name, stream, bytes },
  ...{ messages: 1, sharers: 0, sharedWith: [] },
});

it.each([
  ["the largest queue", "stream", [queue("a", 700), queue("b", 150)], ["a"]],
  ["two of similar size", "stream", [queue("a", 500), queue("b", 400)], ["a", "b"]],
  ["nobody while only small queues are measured", "stream", [queue("a", 20)], undefined],
  ["no queue of another stream", "stream", [queue("a", 5_000, "OTHER"), queue("b", 900)], ["b"]],
  [
    "the queue of another stream that fills the account",
    "account",
    [queue("a", 5_000, "OTHER"), queue("b", 900)],
    ["a"],
  ],
  ["nobody if another program fills the disk", "disk", [queue("a", 900)], undefined],
] as const)("names %s", (_, limitedBy, keepers, names) => {
  const streams = [
    { ...stream, limitedBy },
    { ...stream, name: "OTHER", bytes: 5_000 },
  ];
  const [found] = withStorageCauses([trouble("storage-full", "full", { stream: "AMQP" })], streams, keepers);
  expect(found?.causes?.map(({ queue }) => queue)).toEqual(names);
});

it("names the delayed exchange whose stream blocks a publisher, and no queue of the message stream", () => {
  const streams = [stream, { ...stream, name: "AMQP_DELAY" }];
  const exchange = { ...queue("later", 900, "AMQP_DELAY"), kind: "exchange", delayStream: "AMQP_DELAY" } as const;
  const full = trouble("storage-full", "full", { stream: "AMQP_DELAY" });
  const blocked = { ...trouble("publishers-blocked", "blocked"), stream: "AMQP", remedy: full.remedy };
  const found = withStorageCauses([full, blocked], streams, [exchange, queue("a", 200)]);
  expect(found.map(({ causes }) => causes)).toEqual(Array(2).fill([{ vhost: "shop", exchange: "later" }]));
});

it("counts all growing queues of a stream towards the time at which publishers are refused", () => {
  const growing = { ...trouble("backlog-growing", "grows"), stream: "AMQP", growth: 5 };
  const [found] = withStorageCauses([growing, growing], [{ ...stream, bytes: 300 }], []);
  expect(found).toEqual(trouble("backlog-growing", "grows; the storage will be full in about 60 s"));
});
