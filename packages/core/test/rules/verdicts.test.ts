// The time that counts towards a deletion, and the places that may begin one. The simulation tests the verdicts between
// gateways.

import { globSync, readFileSync } from "node:fs";
import { join, sep } from "node:path";
import { fake } from "@amqp/harness/fake.ts";
import type { Bucket } from "@amqp/topology";
import { Lifetime } from "@amqp/util";
import * as fc from "fast-check";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { LeaseWatch } from "../../src/gateways/lease-watch.ts";
import { ServingTime } from "../../src/gateways/serving-time.ts";
import { Verdicts } from "../../src/gateways/verdicts.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A gateway that watches the leases of others. */
function watching(prefix = "") {
  const expire = vi.fn(async () => 1);
  const watch = new LeaseWatch(fake<Bucket>({ expire }), console, () => false);
  const alive = new Set<string>();
  const gateways = {
    owns: (id: string) => alive.has(id),
    isVisiting: false,
    latestAbsenceAt: -1,
    hasReturnedPeer: false,
  };
  const verdicts = new Verdicts({ watch, prefix, gateways, lifetime: new Lifetime(), decided: () => undefined });
  let revision = 0;
  return {
    verdicts,
    alive,
    expire,
    renew: (key: string, { ttlMs = 3_000, ...value }: Record<string, unknown> & { ttlMs?: number } = {}) =>
      watch.apply({ key, value: Buffer.from(JSON.stringify(value)), revision: ++revision, ttlMs }),
    end: (key: string, how: "expired" | "released" = "expired") =>
      watch.apply({ key, value: undefined, revision: ++revision, isDeleted: how === "released" }),
    serve(seconds: number, { endsConfirmed = true } = {}) {
      for (let passed = 0; passed < seconds; passed++) {
        watch.confirm();
        vi.advanceTimersByTime(1_000);
      }
      if (endsConfirmed) watch.confirm();
    },
  };
}

it.for([
  { lease: "expired", value: {}, replaceableAfter: 3, deadAfter: 10 },
  { lease: "expired", value: { ttlMs: 8_000 }, replaceableAfter: 8, deadAfter: 10 },
  { lease: "expired", value: { ttlMs: 15_000 }, replaceableAfter: 15, deadAfter: 15 },
  { lease: "expired", value: { visits: true }, replaceableAfter: 0, deadAfter: 0 },
  { lease: "released", value: {}, replaceableAfter: 0, deadAfter: 0 },
] as const)("the holder of the $lease lease $value is dead after $deadAfter s, under each of its ids", (row) => {
  const { verdicts, renew, end, serve } = watching();
  renew("r.old");
  end("r.old");
  serve(8);
  renew("r.new", { ...row.value, former: ["old"] });
  end("r.new", row.lease);
  for (let second = 0; second <= 16; second++) {
    for (const id of ["old", "new"]) {
      expect(verdicts.dead(id) !== undefined, `${second}`).toBe(second >= row.deadAfter);
      expect(verdicts.replaceable(id) !== undefined, `${second}`).toBe(second >= row.replaceableAfter);
    }
    expect(verdicts.hasDoubt()).toBe(second < row.deadAfter);
    serve(1);
  }
});

it("takes no gateway for dead while the news of its return may still be on its way", () => {
  const { verdicts, renew, end, serve } = watching();
  renew("r.away");
  end("r.away");
  serve(9);
  vi.advanceTimersByTime(1_100);
  expect(verdicts.dead("away")).toBeUndefined();
  expect(verdicts.hasDoubt()).toBe(true);
  serve(1);
  expect(verdicts.dead("away")).toBeDefined();
});

it("a tenant's lease was last renewed with its parent", () => {
  const { verdicts, renew, end, serve } = watching("o.shop.");
  renew("o.shop.r.tenant", { parent: "root", ttlMs: 300_000 });
  serve(50);
  renew("r.root");
  serve(3);
  for (const key of ["r.root", "o.shop.r.tenant"]) end(key);
  serve(6);
  expect(verdicts.dead("tenant")).toBeUndefined();
  serve(1);
  expect(verdicts.dead("tenant")).toBeDefined();
});

it("a tenant has ten seconds to follow its gateway's return", () => {
  const { verdicts, renew, end, serve } = watching("o.shop.");
  renew("r.root");
  renew("o.shop.r.tenant", { parent: "root", ttlMs: 300_000 });
  for (const key of ["r.root", "o.shop.r.tenant"]) end(key);
  serve(9);
  for (let second = 0; second < 10; second++) {
    renew("r.next", { former: ["root"] });
    expect(verdicts.dead("tenant")).toBeUndefined();
    serve(1);
  }
  expect(verdicts.dead("tenant")).toBeDefined();
});

it("a verdict ends when the gateway returns, or another one vanishes", async () => {
  const { verdicts, alive, renew, end, serve } = watching();
  expect(verdicts.dead("never seen")).toBeUndefined();
  serve(10);
  const given = [verdicts.dead("never seen"), await verdicts.unused(async () => false)];
  expect(given.map((verdict) => verdict?.holds())).toEqual([true, true]);
  alive.add("never seen");
  renew("r.other");
  end("r.other");
  expect(given.map((verdict) => verdict?.holds())).toEqual([false, false]);
});

it("idle time stops without confirmations, and restarts with the ports", () => {
  const { verdicts, serve } = watching();
  const usedAt = performance.now();
  serve(10, { endsConfirmed: false });
  vi.advanceTimersByTime(360_000);
  expect(verdicts.idleMs(usedAt)).toBe(11_000);
  verdicts.portsClosed();
  serve(5, { endsConfirmed: false });
  expect(verdicts.idleMs(usedAt)).toBe(0);
  verdicts.portsOpened();
  serve(5, { endsConfirmed: false });
  expect([verdicts.idle(usedAt, 5_000)?.holds(), verdicts.idle(usedAt, 5_001)]).toEqual([true, undefined]);
});

it("only a lease that has outlasted its own time to live is expired, by its revision", () => {
  const { renew, serve, expire } = watching();
  renew("leader");
  renew("r.overloaded", { ttlMs: 15_000 });
  renew("q.queue");
  serve(6, { endsConfirmed: false });
  expect(expire.mock.calls).toEqual([["leader", 1]]);
});

it("serving time never exceeds the confirmed time, and loses none of its total", async () => {
  const gaps = fc.array(fc.integer({ min: 0, max: 6_000 }), { minLength: 1, maxLength: 300, size: "max" });
  const property = fc.property(gaps, (gapsMs) => {
    const time = new ServingTime();
    const starts = gapsMs.map((gapMs) => {
      time.confirm();
      vi.advanceTimersByTime(gapMs);
      return performance.now() - gapMs;
    });
    const confirmedFrom = (index: number) => gapsMs.slice(index).reduce((sum, ms) => sum + Math.min(ms, 2_000), 0);
    return time.since(0) === confirmedFrom(0) && starts.every((at, index) => time.since(at) <= confirmedFrom(index));
  });
  await fc.assert(property, { numRuns: 30 });
});

it("only one file issues verdicts, and only the functions that demand one begin a deletion", () => {
  const cwd = join(import.meta.dirname, "../../..");
  const sources = globSync("{core,servicebus,protocols,broker,admin}/src/**/*.ts", { cwd })
    .sort()
    .map((file) => ({ file: file.replaceAll(sep, "/"), text: readFileSync(join(cwd, file), "utf8") }));
  const filesWith = (pattern: RegExp) => sources.filter(({ text }) => pattern.test(text)).map(({ file }) => file);
  expect(filesWith(/\bas Verdict\b/)).toEqual(["core/src/gateways/verdicts.ts"]);
  expect(filesWith(/state: "deleting"|isEnding: true|topology\.remove(Queue|Exchange)\(/)).toEqual([
    "core/src/leader/exchanges.ts",
    "core/src/leader/queue-lifecycle.ts",
    "servicebus/src/entities/deletion.ts",
  ]);
});
