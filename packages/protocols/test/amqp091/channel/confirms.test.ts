// Confirms: whatever the order of JetStream's answers, each is sent once and in order.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { PublishOutcome } from "../../../../core/src/ports/jetstream.ts";
import { Confirms } from "../../../src/amqp091/channel/confirms.ts";

function recorded(): {
  confirms: Confirms;
  confirmed: [number, boolean][];
  notStored: PublishOutcome[];
  denied: string[];
} {
  const confirmed: [number, boolean][] = [];
  const notStored: PublishOutcome[] = [];
  const denied: string[] = [];
  const confirms = new Confirms({
    confirmed: (tag, stored) => confirmed.push([tag, stored]),
    notStored: (outcome) => notStored.push(outcome),
    denied: (subject) => denied.push(subject),
    full: () => undefined,
  });
  return { confirms, confirmed, notStored, denied };
}

const outcome = fc.constantFrom<PublishOutcome | "returned">(
  "stored",
  "stored",
  "full",
  "refused",
  "unknown",
  "returned",
);

describe("Confirms", () => {
  it("law: each tag once, in order, acked exactly where it was stored or returned", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.record({ outcome, delay: fc.nat(300) }), { maxLength: 300 }),
        fc.nat(20),
        (publishes, before) => {
          const { confirms, confirmed, notStored } = recorded();
          for (let i = 0; i < before; i++) confirms.published(confirms.open(), "stored");
          confirms.select();
          confirms.select();
          const opened = publishes.map((publish) => ({ ...publish, number: confirms.open() }));
          for (const { number, outcome } of opened.toSorted((a, b) => a.delay - b.delay)) {
            if (outcome === "returned") confirms.returned(number);
            else confirms.published(number, outcome);
            // Nothing is confirmed before all that comes before it is known.
            expect(confirmed.map(([tag]) => tag)).toEqual(confirmed.map((_, i) => i + 1));
          }
          expect(confirmed).toEqual(
            publishes.map((p, i) => [i + 1, p.outcome === "stored" || p.outcome === "returned"]),
          );
          expect(confirms.outstanding).toBe(0);
          expect(notStored).toEqual([]);
        },
      ),
    );
  });

  it("confirms nothing outside of confirm mode, but reports a message that was not stored", () => {
    const { confirms, confirmed, notStored } = recorded();
    confirms.published(confirms.open(), "stored");
    confirms.published(confirms.open(), "full");
    expect(confirmed).toEqual([]);
    expect(notStored).toEqual(["full"]);
  });

  it("answers outstanding publishes as not stored when it is abandoned, and ignores NATS afterwards", () => {
    const { confirms, confirmed } = recorded();
    confirms.select();
    const numbers = [confirms.open(), confirms.open(), confirms.open()];
    confirms.published(numbers[1] as number, "stored");
    confirms.abandon();
    expect(confirmed).toEqual([
      [1, false],
      [2, true],
      [3, false],
    ]);
    confirms.published(numbers[0] as number, "stored");
    expect(confirmed).toHaveLength(3);
    confirms.published(confirms.open(), "stored");
    expect(confirmed.at(-1)).toEqual([4, true]);
  });

  it("resolves a wait when all publishes before it are known, and not later ones", async () => {
    const { confirms } = recorded();
    expect(confirms.settled()).toBeUndefined();
    const first = confirms.open();
    const second = confirms.open();
    let settled = false;
    const wait = confirms.settled()?.then(() => {
      settled = true;
    });
    confirms.open();
    confirms.published(second, "stored");
    await Promise.resolve();
    expect(settled).toBe(false);
    confirms.published(first, "unknown");
    await wait;
    expect(settled).toBe(true);
    expect(confirms.outstanding).toBe(1);
  });

  it("a publish that NATS forbids is nacked in its turn, and reported with its subject", () => {
    const { confirms, confirmed, notStored, denied } = recorded();
    confirms.select();
    const [first, second] = [confirms.open(), confirms.open()];
    confirms.published(second, "denied", "amqp.x.k");
    expect(confirmed).toEqual([]);
    expect(denied).toEqual(["amqp.x.k"]);
    confirms.published(first, "stored");
    expect(confirmed).toEqual([
      [1, true],
      [2, false],
    ]);
    expect(notStored).toEqual([]);
  });
});

it("a command can wait for writes without their disk sync, which the confirms still need", async () => {
  const { confirms, confirmed } = recorded();
  confirms.select();
  const [first, second, third] = [confirms.open(), confirms.open(), confirms.open()];
  const written = confirms.written();
  confirms.published(first, "refused");
  confirms.awaitsSync(second);
  expect(await Promise.race([written, "waits"])).toBe("waits");
  confirms.awaitsSync(third);
  await written;
  expect(confirms.written()).toBeUndefined();
  expect(confirmed).toEqual([[1, false]]);

  confirms.open();
  confirms.awaitsSync(confirms.open());
  expect(await Promise.race([confirms.written(), "waits"])).toBe("waits");
});
