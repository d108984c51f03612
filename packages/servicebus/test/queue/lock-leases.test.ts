// The stored lease has the version 7 and the token aa. It ends at 100, and names the version 3 of its message's record.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { LEASE_MARGIN_MS } from "../../src/queue/leases.ts";
import { LockLeases } from "../../src/queue/lock-leases.ts";

function leasesAt(now: number, record?: object): LockLeases {
  const store = {
    clock: { now: () => now },
    subjects: async () => new Map([["l.1", 1]]),
    get: async () => ({ sequence: 7, payload: Buffer.from("aa 100 3") }),
  };
  return new LockLeases(fake(store), "l", fake({ read: async () => record }));
}

it.for([
  [99 + LEASE_MARGIN_MS, undefined, [1]],
  [100 + LEASE_MARGIN_MS, undefined, []],
  [0, { version: 3, isIntent: undefined }, [1]],
  [0, { version: 4, isIntent: undefined }, []],
  [0, { version: 4, isIntent: true }, [1]],
] as const)("at %i, with the record %j, it locks %j", async ([now, record, locked]) => {
  expect(await leasesAt(now, record).lockedAmong([1])).toEqual(locked);
});

it.for([
  ["aa", 7, 3, false],
  ["aa", 6, 3, true],
  ["bb", 6, 3, false],
  ["bb", 6, 2, true],
] as const)(
  "it takes over the lock %s with the lease %i and the record %i: %s",
  async ([token, leaseVersion, recordVersion, expected]) => {
    expect(
      await leasesAt(0).isTakenOver(
        fake({ token: Buffer.from(token, "hex"), leaseVersion, recordVersion, sequence: 0 }),
      ),
    ).toBe(expected);
  },
);
