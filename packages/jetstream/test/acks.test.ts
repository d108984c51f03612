import { fake } from "@amqp/harness/fake.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { Acks } from "../src/consume/acks.ts";

// Each unanswered probe takes a second, and the timeout is three seconds.
it.for([
  [[9, 8, 7, 6, 5, 4], "fulfilled"],
  [[9, 9, 9, 9, 9, 9], "rejected"],
  [[9, 8, 9, 8, 9, 8], "rejected"],
] as const)(
  "while NATS counts %j unacknowledged messages, the wait for settlements is %s",
  async ([counts, status]) => {
    let probes = 0;
    const clock = vi.spyOn(performance, "now").mockImplementation(() => probes * 1_000);
    onTestFinished(() => clock.mockRestore());
    const consumers = {
      probe: async () => ++probes > counts.length,
      info: async () => ({ num_ack_pending: counts[probes - 1] ?? 0 }),
    };
    const acks = new Acks(fake({ follow: vi.fn() }), fake({ consumers }), 3_000);
    expect(await Promise.allSettled([acks.settled("q")])).toMatchObject([{ status }]);
  },
);
