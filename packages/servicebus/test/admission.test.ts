// Sends to a queue that holds 90 of its 100 bytes.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { DueBacklog } from "../src/due-backlog.ts";
import { WriteAdmission } from "../src/nats/admission.ts";

function stage() {
  const space = {
    streamBytes: 90,
    readAt: 0,
    settings: { num_replicas: undefined },
    room: { clientBytes: 3_000 },
    hasTooManySubjects: true,
    admit: vi.fn((): "admitted" | "full" | "wait" => "admitted"),
    async read() {
      space.readAt = Number.POSITIVE_INFINITY;
    },
    limit: "",
  };
  const sizes = {
    streamMessages: 1,
    measure: vi.fn(),
    of: () => space.streamBytes,
    remainderOf: async () => space.streamBytes,
    measured: undefined,
  };
  const makeRoom = vi.fn(async () => undefined);
  const admission = new WriteAdmission(fake(space), fake(sizes), () => 0, "sb", makeRoom);
  admission.entities.set("q", { name: "q", token: "q", maxBytes: () => 100 });
  const send = (lengths: readonly number[], fields: object = {}) =>
    new Promise((resolve) => {
      const store = () => {
        for (const length of lengths) space.streamBytes += length;
        return void resolve("stored");
      };
      admission.admit(
        lengths.map((length) => ({ ...message(length), ...fields })),
        "send",
        store,
        (error) => resolve(`${error}`),
      );
    });
  return { makeRoom, space, admission, send };
}

const message = (length: number) => ({ subject: "sb.q.m.active", payload: new Uint8Array(length) });

it.for([
  [[10], "stored"],
  [[11], "holds 90"],
  [[5, 5], "stored"],
  [[5, 6], "holds 90"],
] as const)("a batch of %j bytes: %s", async ([lengths, answer]) => {
  expect(await stage().send(lengths)).toContain(answer);
});

it("sends are admitted in order until the queue is full", async () => {
  const { send } = stage();
  expect(await Promise.all([send([6]), send([5]), send([4])])).toEqual([
    "stored",
    expect.stringContaining("holds 96"),
    "stored",
  ]);
  expect(await send([1])).toContain("holds 100");
});

it.for([
  [10, "fulfilled"],
  [11, "rejected"],
] as const)("a check for %i bytes is %s", async ([bytes, status]) => {
  expect(await Promise.allSettled([stage().admission.requireRoom("sb.q.m.active", bytes)])).toMatchObject([{ status }]);
});

it("a send takes the room that expired messages leave", async () => {
  const { space, makeRoom, send } = stage();
  makeRoom.mockImplementation(async () => void space.streamBytes--);
  expect(await send([11])).toBe("stored");
});

it.for([
  ["wait", "stored"],
  ["full", "storage is full"],
] as const)("the storage's answer %s: %s", async ([first, answer]) => {
  const { space, send } = stage();
  space.admit.mockReturnValueOnce(first);
  expect(await send([1])).toContain(answer);
});

it.for([
  [100, "stored"],
  [1_000, "too full"],
] as const)("a schedule with %i bytes of copies: %s", async ([bytes, answer]) => {
  expect(await stage().send([1], { dueCopies: () => [message(bytes)] })).toContain(answer);
});

it("the oldest due messages that fit together are resumed, and the others are kept", async () => {
  const store = {
    root: "sb",
    lifetime: { sleep: vi.fn().mockResolvedValueOnce(true) },
    admission: { readRoom: vi.fn(), forwardBytes: 10 },
    consumers: { keep: vi.fn() },
    log: { warn: vi.fn() },
  };
  const resumed: number[] = [];
  const backlog = new DueBacklog(fake(store), {
    resume: ({ sequence }) => resumed.push(sequence),
    routingVersion: () => 1,
  });
  for (const sequence of [3, 2, 1]) backlog.add(fake({ sequence, subject: "sb.q.due", neededBytes: 7 - sequence }));
  await expect.poll(() => resumed).toEqual([1, 3]);
  expect(backlog.takeAll()).toMatchObject([{ sequence: 2 }]);
});
