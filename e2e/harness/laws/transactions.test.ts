// The law of transactions on constructed histories, as in delivery.test.ts: one transaction takes m1 from q and
// publishes t1 and t2 to it.
import { describe, expect, it } from "vitest";
import type { Delivery, History, Transaction } from "./history.ts";
import { delivery, fault, publish, wrong } from "./made.ts";

const law = "all or nothing";

const [t1, t2] = ["t1", "t2"].map((id, n) =>
  publish({ id, channel: "m/0", place: n + 1, exchange: "", routingKey: "q", sent: 1_025 }),
) as [ReturnType<typeof publish>, ReturnType<typeof publish>];

const comes = (id: string, more: Partial<Delivery> = {}): Delivery =>
  delivery({ id, exchange: "", routingKey: "q", consumer: "drain q", at: 60_000, settledAt: 60_000, ...more });
/** m1, to somebody else. */
const again = (more: Partial<Delivery> = {}): Delivery =>
  delivery({ redelivered: true, consumer: "drain q", at: 60_000, settledAt: 60_000, ...more });

/** The transaction's outcome, and what comes after it. */
function afterEnd(outcome: Transaction["outcome"], ...later: readonly Delivery[]): (history: History) => void {
  return (history) => {
    const isCommitted = outcome === "committed";
    const { syncedAt, ...rest } = delivery({ settlement: outcome === "rolled back" ? "requeue" : "ack" });
    const taken: Delivery = isCommitted && syncedAt !== undefined ? { ...rest, syncedAt } : rest;
    const published = [t1, t2].map((each) => ({ ...each, outcome: isCommitted ? "acked" : "unknown" }) as const);
    history.deliveries.splice(0, 1, taken, ...later);
    history.publishes.push(...published);
    const transaction: Transaction = { taken: [taken], published, gateway: 1, outcome };
    history.transactions.push(outcome === "unknown" ? transaction : { ...transaction, answered: 1_040 });
  };
}

describe("all or nothing", () => {
  it.each([
    ["all of a committed one", afterEnd("committed", comes("t1"), comes("t2"))],
    ["nothing of one that was rolled back", afterEnd("rolled back", again())],
    ["all of one whose outcome is not known", afterEnd("unknown", comes("t1"), comes("t2"))],
    ["nothing of one whose outcome is not known", afterEnd("unknown", again())],
    [
      "all, and a delivery that was under way",
      afterEnd("unknown", again({ at: 1_900, settledAt: 1_900 }), comes("t1", { at: 1_800 }), comes("t2")),
    ],
  ])("is kept by %s", (_, change) => {
    expect(wrong(change)).toEqual([]);
  });

  it.each([
    ["one message of two", afterEnd("unknown", comes("t1"))],
    ["a message of one that was rolled back", afterEnd("rolled back", again(), comes("t1"), comes("t2"))],
    [
      "messages, and what was acknowledged with them",
      afterEnd("unknown", comes("t1", { at: 2_000 }), comes("t2"), again()),
    ],
    ["nothing at all", afterEnd("unknown")],
  ])("is broken by %s", (_, change) => {
    expect(new Set(wrong(change))).toEqual(new Set([law]));
  });

  it("is broken by a committed one of which a message is missing, or what it acknowledged comes again", () => {
    expect(wrong(afterEnd("committed", comes("t2")))).toContain(law);
    expect(wrong(afterEnd("committed", comes("t1"), comes("t2"), again()))).toContain(law);
  });

  it("is kept by what comes again because both NATS and the gateway were killed just after the commit", () => {
    const kills = { "nats-kill": -1, "gateway-kill": 1 } as const;
    const change = (kinds: readonly (keyof typeof kills)[]) => (history: History) => {
      afterEnd("committed", comes("t1"), comes("t2"), again())(history);
      for (const kind of kinds) history.faults.push(fault(kind, kills[kind], 1_035, 2_500));
    };
    expect(wrong(change(["nats-kill", "gateway-kill"]))).toEqual([]);
    expect(wrong(change(["nats-kill"]))).toContain(law);
    expect(wrong(change(["gateway-kill"])).sort()).toEqual([law, "settled is not delivered again"]);
  });

  it("is broken by two that acknowledge the same message, also where NATS was killed", () => {
    const change = (history: History): void => {
      history.faults.push(fault("nats-kill", -1, 1_035, 2_500));
      afterEnd("committed", comes("t1"), comes("t2"))(history);
      const other = publish({ id: "t3", channel: "m/1", exchange: "", routingKey: "q" });
      const taken = again({ at: 1_022, consumer: "m/1", settledAt: 1_030 });
      history.publishes.push(other);
      history.deliveries.splice(1, 0, taken, comes("t3"));
      history.transactions.push({
        taken: [taken],
        published: [other],
        gateway: 0,
        outcome: "committed",
        answered: 1_050,
      });
    };
    expect(wrong(change)).toEqual([law, law]);
  });

  it("says nothing where a queue was not drained", () => {
    expect(
      wrong((history) => {
        afterEnd("unknown", comes("t1"))(history);
        history.drained.clear();
      }),
    ).toEqual([]);
  });
});
