// A client id has one holder among all gateways.

import { fake, quietLog } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { Claims } from "../../src/gateways/claims.ts";

function gateways() {
  const sync = vi.fn();
  const open = (other: () => Claims): Claims => {
    const callAll = async (_: string, details: unknown) => {
      const { name, id } = details as { name: string; id: string };
      return {
        answers: new Map([["other", other().contest(name, id)]]),
        unresponsive: [],
      };
    };
    return new Claims(fake({ topology: { sync }, gateways: { callAll, serving: [] }, log: quietLog }));
  };
  const here: Claims = open(() => there);
  const there: Claims = open(() => here);
  return { here, there, sync };
}

it.for(["here", "there"] as const)("a claim %s evicts only a holder that allows it", async (where) => {
  const { here, [where]: second } = gateways();
  const evict = vi.fn();
  const releaseEvicted = await here.claim("id", evict);
  const release = await second.claim("id", undefined);
  expect(evict).toHaveBeenCalledOnce();
  releaseEvicted?.();
  expect(await here.claim("id", undefined)).toBeUndefined();
  release?.();
  expect(await here.claim("id", undefined)).toBeDefined();
});

it("one of several concurrent claims wins", async () => {
  const { here, there } = gateways();
  const granted = await Promise.all([here, there, here].map((claims) => claims.claim("id", undefined)));
  expect(granted.filter(Boolean)).toHaveLength(1);
});

it("a failed claim holds nothing", async () => {
  const { here, sync } = gateways();
  sync.mockRejectedValue(new Error("away"));
  await expect(here.claim("id", undefined)).rejects.toThrow("away");
  expect(here.contest("id", "~")).toBe(false);
});
