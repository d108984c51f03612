import { expect, it } from "vitest";
import { DEPOSED_LEADER_MS, isFromStreamLeader, mayHaveDeposedLeader } from "../src/api/quorum.ts";

const heard = (ms: number) => ({ active: ms * 1e6 });

it.for([
  ["a", [heard(2_999), heard(0)], true],
  ["a", [heard(3_000), heard(0)], false],
  ["a", [heard(0)], false],
  ["a", [{ ...heard(0), pending: true }], true],
  ["", [heard(1), heard(1)], false],
] as const)("an answer with the leader '%s' and the peers %j is trusted: %s", ([leader, replicas, isTrusted]) => {
  expect(isFromStreamLeader({ cluster: { leader, replicas } })).toBe(isTrusted);
});

it.for([
  [100, 100, false],
  [100, 101, true],
  [DEPOSED_LEADER_MS - 1, 0, true],
  [DEPOSED_LEADER_MS, 0, false],
] as const)("%i ms after an election, a peer with the activity %i may still lead: %s", ([ledMs, silentMs, mayLead]) => {
  const cluster = { leader_since: new Date(0).toJSON(), replicas: [heard(1), heard(silentMs)] };
  expect(mayHaveDeposedLeader({ ts: new Date(ledMs).toJSON(), cluster })).toBe(mayLead);
});
