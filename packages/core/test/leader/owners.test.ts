import { expect, it } from "vitest";
import { OwnerRegistry } from "../../src/leader/owners.ts";

const CLAIM = { queue: "q", queueId: 1, ticket: 2 };

it.for([
  ["a", 1, "a"],
  ["a", 2, "b"],
  ["dead", 1, "b"],
] as const)("after a claim of %s, that of b for the id %i leaves the owner %s", ([first, queueId, owner]) => {
  const owners = new OwnerRegistry((gateway) => gateway !== "dead");
  owners.claim(first, CLAIM);
  expect([owners.claim("b", { ...CLAIM, queueId }), owners.ownerOf("q", queueId)]).toEqual([owner, owner]);
});

it.for([
  ["a", 2, "c"],
  ["a", 1, "a"],
  ["b", 2, "a"],
] as const)("a handover by %s with the ticket %i leaves the owner %s", ([from, ticket, owner]) => {
  const owners = new OwnerRegistry(() => true);
  owners.claim("a", CLAIM);
  owners.claim("a", { ...CLAIM, ticket: 1 });
  owners.handOver(from, { ...CLAIM, ticket }, "c");
  expect(owners.ownerOf("q", 1)).toBe(owner);
});
