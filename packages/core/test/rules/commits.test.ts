// What a commit and a publish do when NATS refuses, or stays silent.

import { fake } from "@amqp/harness/fake.ts";
import { describe, expect, it, vi } from "vitest";
import { PublishRights } from "../../src/routing/publish-rights.ts";
import { WaitingPublishes } from "../../src/routing/waiting-publishes.ts";
import { commit } from "../../src/storage/transaction.ts";

describe("the commit of a redelivered message", () => {
  it.for([
    // The answers to the marker and to the batch, how many checks the lease passes, and the outcome.
    [["stored", "stored"], 2, "stored"],
    [[], 0, "lost"],
    [["stored"], 1, "lost"],
    [["unknown"], 2, "refused"],
    [["late"], 2, "refused"],
    [["full"], 2, "full"],
    [["stored", "full"], 2, "full"],
    [["stored", "unknown"], 2, "unknown"],
    [["stored", "refused"], 2, "refused"],
  ] as const)("with the answers %j and %i valid lease checks is %s", async ([answers, validChecks, outcome]) => {
    let [writes, checks] = [0, 0];
    const parts = {
      jetstream: { publishAll: async () => answers[writes++] ?? expect.unreachable() },
      topology: { root: "amqp", queue: () => undefined },
      holdsLease: () => checks++ < validChecks,
    };
    const delivery = {
      queue: "q",
      sequence: 1,
      isPending: true,
      redelivered: true,
      settle: vi.fn(),
      isRetained: undefined,
    };
    expect(await commit(fake(parts), [], fake([{ delivery, outcome: "complete", properties: undefined }]))).toBe(
      outcome,
    );
    expect(writes).toBe(answers.length);
    expect(delivery.settle).toHaveBeenCalledTimes(outcome === "stored" ? 1 : 0);
  });
});

describe("a NATS login's right to publish", () => {
  async function permits(rights: PublishRights): Promise<boolean> {
    for (;;) {
      const answer = rights.permits("amqp.x.key");
      if (typeof answer === "boolean") return answer;
      await answer;
    }
  }

  it.for([
    ["amqp.>", true],
    ["amqp.x.>", true],
    ["amqp.x.key", true],
    ["amqp.y.>", false],
  ] as const)("on amqp.x.key, with %s, is %s", async ([granted, expected]) => {
    const publish = async (filter: string) => (filter === granted ? undefined : filter);
    expect(await permits(new PublishRights(fake({ publish })))).toBe(expected);
  });

  it("is asked for again after a failure", async () => {
    const publish = vi.fn().mockRejectedValueOnce(new Error("away")).mockResolvedValue("denied");
    const rights = new PublishRights(fake({ publish }));
    await expect(permits(rights)).rejects.toThrow("away");
    expect(await permits(rights)).toBe(false);
  });
});

it("a failed wait fails only the publishes that have waited too long", async () => {
  const waiting = new WaitingPublishes(() => undefined, 3_600_000);
  const events: string[] = [];
  const entry = (name: string, ageMs: number) => ({
    bytes: 1,
    since: performance.now() - ageMs,
    attempt: () => void events.push(`${name} routed`),
    fail: () => events.push(`${name} failed`),
  });
  waiting.add("client", entry("old", 3_600_001), Promise.reject(new Error("away")));
  waiting.add("client", entry("new", 0));
  await waiting.routed();
  expect(events).toEqual(["old failed", "new routed"]);
});
