// A quota can be filled, but not exceeded.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { lackOfReplicatedRoom, lackOfRoom } from "../../src/vhosts/quota.ts";

it.for([
  ["queues", 1, 2, true],
  ["queues", 1, 3, false],
  ["queues", 3, 1, false],
  ["queues", 4, 0, true],
  ["bindings", 4, 1, true],
  ["bindings", 5, 1, false],
] as const)("with room for 3 queues and 5 bindings, the %s %i + %i fit: %s", ([kind, present, added, fits]) => {
  const lack = lackOfRoom(
    fake({ size: { [kind]: present } }),
    { namespaceQueues: 3, namespaceBindings: 5 },
    kind,
    added,
  );
  expect(lack === undefined).toBe(fits);
});

it.for([
  [1, ["classic", "quorum"], {}, true],
  [2, ["classic", "quorum"], {}, false],
  [4, ["classic"], { usesCheckpoints: true }, true],
  [3, ["quorum"], { usesCheckpoints: true }, false],
  [3, ["quorum"], { quorumUsesCheckpoints: true }, true],
  [3, ["classic"], { quorumUsesCheckpoints: true }, false],
] as const)(
  "with %i of 3 replicated queues, %j fit under a leader with %j: %s",
  async ([count, types, leader, fits]) => {
    const items = [
      { leads: false },
      {
        leads: true,
        replicatedQueues: { count, limit: 3 },
        usesCheckpoints: false,
        quorumUsesCheckpoints: false,
        ...leader,
      },
    ];
    const lack = await lackOfReplicatedRoom(fake({ inspector: { gateways: async () => ({ items }) } }), types);
    expect(lack === undefined).toBe(fits);
  },
);
