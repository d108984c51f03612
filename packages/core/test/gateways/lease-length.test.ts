import { fake, real } from "@amqp/harness/fake.ts";
import type { Bucket, NamespaceRecords, Topology } from "@amqp/topology";
import { expect, it, vi } from "vitest";
import { leaseFor, renewedLeases } from "../../src/gateways/gateway-lease.ts";

function withQueues(own: number, ofTenant: number, record: object): Topology {
  const queues = (length: number) => () => real(Array.from({ length }, () => record));
  const tenants = () => new Map([["shop", fake<NamespaceRecords>({ queues: queues(ofTenant) })]]);
  return fake<Topology>({ size: { queues: own }, queues: queues(own), tenants });
}

const RECORDS = {
  classic: {
    type: "classic",
    durable: true,
    exclusive: null,
    epoch: "e",
    reader: "e",
    isConverting: undefined,
    server: undefined,
  },
  quorum: {
    type: "quorum",
    durable: true,
    exclusive: null,
    epoch: undefined,
    isConverting: undefined,
    server: undefined,
    reader: undefined,
  },
};

async function firstTtl(topology: Topology, isClustered: boolean) {
  const ttls: number[] = [];
  const bucket = {
    refresh: async (_key: string, _value: Uint8Array, _revision: number, ttl: number) => ttls.push(ttl),
  };
  const leases = renewedLeases(fake<Bucket>(bucket), () => leaseFor(topology, isClustered));
  const lease = await leases.take("r.one", { replica: "one" }, () => undefined);
  if (lease !== "conflict") lease.abandon();
  return ttls[0];
}

it.for([
  ["classic", 10, 0, 3_000],
  ["classic", 3_000, 1_000, 6_000],
  ["quorum", 1_000, 0, 8_000],
  ["quorum", 4_000, 0, 15_000],
  ["classic", 10_000, 0, 15_000],
  ["classic", 10_000, 10_000, 20_000],
  ["classic", 50_000, 0, 30_000],
] as const)("on a cluster, %s queues (%i, and %i of a tenant) get a lease of %i ms", async ([type, own, more, ms]) => {
  expect(await firstTtl(withQueues(own, more, RECORDS[type]), true)).toBe(ms);
});

it.for([
  ["quorum", 4_000, 3_000],
  ["classic", 10_000, 3_000],
  ["classic", 50_000, 23_000],
  ["classic", 100_000, 30_000],
] as const)("on one server, %s queues (%i) get a lease of %i ms", async ([type, queues, ms]) => {
  expect(await firstTtl(withQueues(queues, 0, RECORDS[type]), false)).toBe(ms);
});

it("counts the queues once for each write of a lease", async () => {
  const topology = withQueues(10, 0, RECORDS.classic);
  const queues = vi.spyOn(topology, "queues");
  await firstTtl(topology, true);
  expect(queues).toHaveBeenCalledOnce();
});
