// A client id has one holder among all gateways.

import { fake, quietLog } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { Claims } from "../../src/gateways/claims.ts";
import type { Details } from "../../src/gateways/questions.ts";

const ada = { user: "ada", displaces: false, evicted: () => undefined };

function gateways() {
  const sync = vi.fn();
  const open = (other: () => Claims): Claims => {
    const callAll = async (_: string, details: unknown) => {
      return {
        answers: new Map([["other", other().contest(details as Details<"contest">)]]),
        unresponsive: [],
      };
    };
    return new Claims(fake({ topology: { sync }, gateways: { callAll, serving: [] }, log: quietLog }));
  };
  const here: Claims = open(() => there);
  const there: Claims = open(() => here);
  return { here, there, sync };
}

it.for(["here", "there"] as const)(
  "a claim %s evicts a holder only if it asks to, and has the same user",
  async (where) => {
    const { here, [where]: second } = gateways();
    const evict = vi.fn();
    const releaseEvicted = await here.claim("id", { ...ada, evicted: evict });
    expect(await second.claim("id", { ...ada, user: "bob", displaces: true })).toBeUndefined();
    const release = await second.claim("id", { ...ada, displaces: true });
    expect(evict).toHaveBeenCalledOnce();
    releaseEvicted?.();
    expect(await here.claim("id", ada)).toBeUndefined();
    release?.();
    expect(await here.claim("id", ada)).toBeDefined();
  },
);

it("one of several concurrent claims wins", async () => {
  const { here, there } = gateways();
  const granted = await Promise.all([here, there, here].map((claims) => claims.claim("id", ada)));
  expect(granted.filter(Boolean)).toHaveLength(1);
});

it("a failed claim holds nothing", async () => {
  const { here, sync } = gateways();
  sync.mockRejectedValue(new Error("away"));
  await expect(here.claim("id", ada)).rejects.toThrow("away");
  expect(here.contest({ name: "id", id: "~" })).toBe(false);
});
