import * as fc from "fast-check";
import { expect, it } from "vitest";
import { accountUsage, roomOf } from "../src/stream/room.ts";

const size = fc.integer({ min: 1_000, max: 2 ** 40 });
const limit = fc.oneof(fc.constant(Number.POSITIVE_INFINITY), size);

it("leaves dead letters more room than clients, and the bucket a part of account and disk", async () => {
  const usages = fc.record({
    streamBytes: size,
    streamLimit: limit,
    accountBytes: size,
    accountLimit: limit,
    diskFree: limit,
  });
  const property = fc.property(usages, (usage) => {
    const { clientBytes, brokerBytes } = roomOf(usage);
    const own = usage.streamLimit - usage.streamBytes;
    const shared = Math.min(usage.accountLimit - usage.accountBytes, usage.diskFree);
    expect(brokerBytes).toBeLessThanOrEqual(own);
    if (Number.isFinite(shared)) expect(brokerBytes).toBeLessThan(shared);
    if (Number.isFinite(brokerBytes)) expect(clientBytes).toBeLessThan(brokerBytes);
    expect(clientBytes).toBeGreaterThanOrEqual(Math.min(own, shared) - 256 * 1024 ** 2);
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

it("divides an account's limit by the replicas, but not a tier's", () => {
  const account = { storage: 300, limits: { max_storage: 900 } };
  expect(accountUsage(account, 3)).toEqual({ accountBytes: 100, accountLimit: 300 });
  expect(accountUsage({ tiers: { R3: account } }, 3)).toEqual({ accountBytes: 100, accountLimit: 900 });
});
