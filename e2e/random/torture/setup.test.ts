// The drawing of setups, and the coverage of the seeds of the torture test.
import { expect, it } from "vitest";
import { AMQP_RUNS, SERVICE_BUS_RUNS } from "./seeds.ts";
import { DIMENSIONS, describeSetup, drawSetup, SERVICE_BUS_DIMENSIONS, type Setup } from "./setup.ts";

const setups = AMQP_RUNS.map((run) => drawSetup(DIMENSIONS, run));
const serviceBusSetups = SERVICE_BUS_RUNS.map((run) => drawSetup(SERVICE_BUS_DIMENSIONS, run));

it.each(Object.keys(DIMENSIONS) as (keyof Setup)[])("the runs cover the dimension %s", (name) => {
  // Counts are covered by the thresholds that they exceed: for queues, the page sizes.
  const thresholds = { parkedQueues: [0, 256, 1_024], spareServers: [0] }[name as string];
  const kind = (value: unknown): unknown => (thresholds ? thresholds.findLast((size) => Number(value) > size) : value);
  expect(new Set(setups.map((setup) => kind(setup[name])))).toEqual(new Set(DIMENSIONS[name].map(kind)));
});

it.each(["namespace", "settle", "storage", "outage"] as const)("the runs cover Service Bus's dimension %s", (name) => {
  const drawn = serviceBusSetups.map((setup) => setup[name]);
  expect(new Set(drawn)).toEqual(new Set(SERVICE_BUS_DIMENSIONS[name]));
});

it("the runs cover Service Bus under partitions", () => {
  expect(serviceBusSetups.map(({ serverFault }) => serverFault)).toContain("partition");
});

it("a setup survives a new dimension, and its description reproduces it", () => {
  for (let seed = 0; seed < 200; seed++) {
    const setup = drawSetup(DIMENSIONS, { seed });
    expect(drawSetup({ added: [1, 2], ...DIMENSIONS }, { seed })).toMatchObject(setup);
    expect(drawSetup(DIMENSIONS, { seed: seed + 1, set: describeSetup(setup) })).toEqual(setup);
  }
});

it.each([
  ["colour=red", 1, /unknown dimension colour/],
  ["namespace=x", 1, /invalid namespace=x: use root/],
  ["storage=none,bucket=older", 1, /without storage=files/],
  ["storage=files", 3, /on three servers/],
] as const)("refuses %s", (set, servers, error) => {
  expect(() => drawSetup(DIMENSIONS, { seed: 1, set, servers })).toThrow(error);
});
