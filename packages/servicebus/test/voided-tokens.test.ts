// The lists in which gateways store the lock tokens of refused settlements.

import { fake } from "@amqp/harness/fake.ts";
import type { MessageQuery } from "@amqp/jetstream/internal";
import { Lifetime } from "@amqp/util";
import { expect, it, onTestFinished, vi } from "vitest";
import type { NewMessage } from "../src/nats/batches.ts";
import { newToken } from "../src/nats/lock-tokens.ts";
import { MAX_LISTED_TOKENS, VoidedTokens } from "../src/nats/voided-tokens.ts";

/** Two gateways on one stream. */
function start() {
  vi.useFakeTimers();
  const lifetime = new Lifetime();
  onTestFinished(() => {
    lifetime.end();
    vi.useRealTimers();
  });
  const stream = { isAway: false, writes: 0, lists: new Map<string, { sequence: number; payload: Uint8Array }>() };
  const store = {
    root: "sb",
    lifetime,
    async append(messages: readonly NewMessage[]) {
      if (stream.isAway) throw new Error("NATS is away");
      for (const { subject, payload } of messages) stream.lists.set(subject, { sequence: ++stream.writes, payload });
      return stream.writes;
    },
    get: async (query: MessageQuery) =>
      [...stream.lists.values()]
        .sort((a, b) => a.sequence - b.sequence)
        .find(({ sequence }) => "seq" in query && sequence >= query.seq),
  };
  return { stream, here: new VoidedTokens(fake(store)), other: new VoidedTokens(fake(store)) };
}

it("every gateway knows the tokens of all, and no other token of the same message", async () => {
  const { here, other } = start();
  const tokens = [newToken(7, 0), newToken(8, 0), newToken(7, 0)] as const;
  await here.add(tokens[0], { hasLease: false });
  await other.add(tokens[1], { hasLease: false });
  for (const list of [here, other])
    expect(await Promise.all(tokens.map((token) => list.stateOf(token)))).toEqual(["void", "void", "valid"]);
});

it("a list that overflows stays small, and keeps the tokens that have a lease", async () => {
  const { stream, here, other } = start();
  const tokens = Array.from({ length: 3 * MAX_LISTED_TOKENS }, (_, index) => newToken(10 + index, 0));
  await Promise.all(tokens.map((token, index) => here.add(token, { hasLease: index === 5 })));
  const states = await Promise.all(tokens.map((token) => other.stateOf(token)));
  expect(states).not.toContain("valid");
  expect([states[0], states[5], await other.stateOf(newToken(9, 0))]).toEqual(["doubtful", "void", "valid"]);
  expect(stream.writes).toBeLessThan(3);
  for (const { payload } of stream.lists.values()) expect(payload.length).toBeLessThan(4_100);
});

it("a token that could not be stored is void here, and elsewhere once NATS is back", async () => {
  const { stream, here, other } = start();
  const token = newToken(1, 0);
  stream.isAway = true;
  expect(await here.add(token, { hasLease: false })).toBe(false);
  expect([await here.stateOf(token), await other.stateOf(token)]).toEqual(["void", "valid"]);
  stream.isAway = false;
  await vi.advanceTimersByTimeAsync(5_000);
  expect([await other.stateOf(token), stream.writes]).toEqual(["void", 1]);
});
