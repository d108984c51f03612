// The relations between the times that depend on the lease.
import { type Bucket, Lease } from "@amqp/topology";
import { expect, it, onTestFinished, vi } from "vitest";
import * as times from "../../src/util/lease-times.ts";

const { LEASE_TTL_MS, RENEWAL_INTERVAL_MS, CONFIRMED_FOR_MS, LONGEST_LEASE_TTL_MS, DEAD_AFTER_MS } = times;
const expiry = (ttlMs: number) => ttlMs + times.EXPIRY_DELAY_MS;

it.for([
  ["serving time runs on between two renewals", RENEWAL_INTERVAL_MS, CONFIRMED_FOR_MS],
  ["a live gateway renews during an unanswered ping", RENEWAL_INTERVAL_MS, times.SILENT_PEER_TIMEOUT_MS],
  ["a returning gateway has several attempts", 3 * times.MAX_RETAKE_DELAY_MS, times.RETURN_TIMEOUT_MS],
  ["a tenant waits for its gateway's next attempt", times.MAX_RETAKE_DELAY_MS, times.PARENT_TIMEOUT_MS],
  ["a claim outlasts the usual lease", expiry(LEASE_TTL_MS), times.CONTEST_TIMEOUT_MS],
  ["a failover outlasts an extended lease", expiry(times.EXTENDED_LEASE_TTL_MS), times.FAILOVER_TIMEOUT_MS],
  ["a start outlasts every lease", expiry(LONGEST_LEASE_TTL_MS), times.FIRST_START_TIMEOUT_MS],
  ["a gateway can return before it is dead", expiry(LEASE_TTL_MS) + times.RETURN_TIMEOUT_MS, DEAD_AFTER_MS],
  ["a death is proven within the guaranteed 15 seconds", DEAD_AFTER_MS + CONFIRMED_FOR_MS, 15_000],
  [
    "a gateway is remembered until it is dead",
    Math.max(DEAD_AFTER_MS, expiry(LONGEST_LEASE_TTL_MS)),
    times.DEPARTURE_RETENTION_MS,
  ],
  [
    "a gateway is remembered while its deliveries are uncertain",
    times.UNCERTAIN_DELIVERIES_MS,
    times.DEPARTURE_RETENTION_MS,
  ],
  ["a tenant's lease outlasts its gateway's", expiry(LONGEST_LEASE_TTL_MS), times.TENANT_LEASE_TTL_MS],
] as const)("%s: %i ms is less than %i ms", ([, shorter, longer]) => {
  expect(shorter).toBeLessThan(longer);
});

it("a lease is renewed at the assumed interval, and held for as long as a renewal confirms serving time", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const refresh = vi.fn<Bucket["refresh"]>(() => new Promise(() => undefined)).mockResolvedValueOnce(1);
  const bucket: Partial<Bucket> = { refresh };
  const lease = await Lease.take(bucket as Bucket, "r.one", {}, { ttl: LEASE_TTL_MS, lapsed: () => undefined });
  await vi.advanceTimersByTimeAsync(RENEWAL_INTERVAL_MS - 1);
  expect(refresh).toHaveBeenCalledTimes(1);
  await vi.advanceTimersByTimeAsync(1);
  expect(refresh).toHaveBeenCalledTimes(2);
  await vi.advanceTimersByTimeAsync(CONFIRMED_FOR_MS - RENEWAL_INTERVAL_MS);
  expect(lease !== "conflict" && lease.held()).toBe(true);
});
