import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { ExpiringQueues } from "../../src/leader/expiring-queues.ts";
import { leader } from "./context.ts";

const EMPTY = { ready: 0, held: [] };

it.for([
  [[EMPTY, EMPTY], undefined],
  [[EMPTY, { ready: 1, held: [] }], true],
  [[EMPTY, { ready: 0, held: [1] }], true],
  [[EMPTY], true],
] as const)(
  "after the owner's answers %j, a queue's mark of expiring messages is %s",
  async ([answers, hasExpiring]) => {
    const request = vi.fn().mockRejectedValue(new Error("away"));
    for (const answer of answers) request.mockResolvedValueOnce(answer);
    const context = { ...leader(), localQueues: { of: () => ({ owner: { request } }) } };
    await new ExpiringQueues(fake(context), () => false).mark("q");
    await context.lifetime.every.mock.lastCall?.[1]();
    expect(context.queue).toMatchObject({ hasExpiring });
    expect(context.gateways.flushingBarrier).toHaveBeenCalledOnce();
  },
);
