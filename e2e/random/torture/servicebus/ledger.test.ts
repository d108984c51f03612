// The laws themselves, on histories that break one each.
import { describe, expect, it } from "vitest";
import { type Entry, Ledger, LOCK, type Received } from "./ledger.ts";

const message = ({ id }: Entry, lockedUntil = 0): Received => ({
  messageId: id,
  lockedUntilUtc: new Date(lockedUntil),
});

function stored(ledger: Ledger, session?: string, due?: number): Entry {
  const entry = ledger.sending(session, due);
  entry.isStored = true;
  return entry;
}

const never = (): boolean => false;

it("a message under a valid lock does not come", () => {
  for (const [isForgotten, violations] of [
    [never, 1],
    [() => true, 0],
  ] as const) {
    const ledger = new Ledger(isForgotten);
    const entry = stored(ledger);
    ledger.received(message(entry, Date.now() + LOCK), 0);
    ledger.received(message(entry), 0);
    expect(ledger.violations.length).toBe(violations);
    entry.lockedUntil = 0;
    ledger.received(message(entry), 0);
    expect(ledger.violations.length).toBe(violations);
  }
});

it("a message is its client's for as long as its lock, and as the process lives that knows that", () => {
  for (const isForgotten of [false, true]) {
    const ledger = new Ledger(() => isForgotten);
    const entry = stored(ledger);
    expect(ledger.isHeld(message(entry, Date.now() + LOCK), 0)).toBe(!isForgotten);
    expect(ledger.isHeld(message(entry, Date.now() - 1), 0)).toBe(false);
  }
});

it("a completed message does not come again, nor a scheduled one early", () => {
  const ledger = new Ledger(never);
  const [done, early] = [stored(ledger), stored(ledger, undefined, Date.now() + 60_000)];
  done.isCompleted = true;
  expect(ledger.owed).toEqual([early]);
  ledger.received(message(done), 0);
  ledger.received(message(early), 0);
  expect(ledger.violations).toEqual([expect.stringMatching(/again/), expect.stringMatching(/early/)]);
});

it("a scheduled message comes twice only where the server was killed when it was due", () => {
  for (const [wasKilled, violations] of [
    [true, 0],
    [false, 1],
  ] as const) {
    const ledger = new Ledger(() => wasKilled);
    const entry = stored(ledger, undefined, 1);
    ledger.received({ ...message(entry), sequenceNumber: 1 }, 0).isCompleted = true;
    const again = { ...message(entry), sequenceNumber: 2 };
    ledger.received(again, 0);
    expect(ledger.violations.length).toBe(violations);
    ledger.received(again, 0).isCompleted = true;
    ledger.received(again, 0);
    expect(ledger.violations.length).toBeGreaterThan(violations);
  }
});

it("the messages of a session come in order, to one client", () => {
  const ledger = new Ledger(never);
  const [first, second, other] = [stored(ledger, "a"), stored(ledger, "a"), stored(ledger, "b")];
  ledger.received(message(other), 0);
  ledger.received(message(first), 0);
  expect(ledger.violations).toEqual([]);
  ledger.received(message(second), 0);
  expect(ledger.violations).toEqual([expect.stringMatching(/came before/)]);
  first.isAsked = true;
  ledger.received(message(second), 0);
  expect(ledger.violations.length).toBe(1);
  const leave = ledger.accepted("a", new Date(Date.now() + LOCK), 0);
  ledger.accepted("b", new Date(Date.now() + LOCK), 0);
  leave();
  ledger.accepted("a", new Date(Date.now() + LOCK), 0);
  expect(ledger.violations.length).toBe(1);
  ledger.accepted("b", new Date(), 0);
  expect(ledger.violations.length).toBe(2);
});

it("a client that leaves an expired session does not hide an overlap of the next holders", () => {
  const ledger = new Ledger(never);
  const leave = ledger.accepted("a", new Date(Date.now() - 1), 0);
  ledger.accepted("a", new Date(Date.now() + LOCK), 1);
  leave();
  ledger.accepted("a", new Date(Date.now() + LOCK), 0);
  expect(ledger.violations).toEqual([expect.stringMatching(/before its lock ended/)]);
});

it.each([true, false])("a storage fault excuses only earlier messages (may lose them: %s)", (mayLose) => {
  const ledger = new Ledger(never);
  const [waiting, done] = [stored(ledger), stored(ledger)];
  done.isCompleted = true;
  ledger.storageFailed(mayLose);
  const later = stored(ledger);
  expect(ledger.owed).toEqual(mayLose ? [later] : [waiting, later]);
  ledger.received(message(done), 0);
  expect(ledger.violations).toEqual([]);
  later.isCompleted = true;
  ledger.received(message(later), 0);
  expect(ledger.violations).toEqual([expect.stringMatching(/again/)]);
});

describe("a transaction", () => {
  const [ALL, NOTHING, PART] = ["all of it", "nothing", "a part of it"];

  it.each([
    ["committed", ALL, true],
    ["committed", NOTHING, false],
    ["rolled back", ALL, false],
    ["rolled back", NOTHING, true],
    ["unknown", ALL, true],
    ["unknown", NOTHING, true],
    ["unknown", PART, false],
  ] as const)("that is %s, and of which %s was done", (outcome, done, isRight) => {
    const ledger = new Ledger(never);
    const taken = [stored(ledger), stored(ledger)];
    for (const entry of taken) ledger.received(message(entry, Date.now() + LOCK), 0);
    const sent = [ledger.sending(), ledger.sending()];
    const transaction = ledger.committing(taken, sent);
    if (outcome !== "unknown") ledger.ended(transaction, outcome);
    if (done !== NOTHING) ledger.received(message(sent[0] as Entry), 0);
    if (done === ALL) ledger.received(message(sent[1] as Entry), 0);
    if (done === NOTHING) for (const entry of taken) ledger.received(message(entry), 0);
    expect(ledger.torn.length).toBe(isRight ? 0 : 1);
  });

  it.each([
    [true, true, 0],
    [true, false, 1],
    [false, true, 1],
  ])("that is rolled back loses a message (partitions: %s, completed before: %s)", (hasPartitions, wasAsked, torn) => {
    const ledger = new Ledger(never, hasPartitions);
    const entry = stored(ledger);
    if (wasAsked) ledger.completing(entry);
    ledger.ended(ledger.committing([entry], [ledger.sending()]), "rolled back");
    expect(ledger.torn.length).toBe(torn);
  });

  it("that is rolled back owes its messages again, unless they have come again", () => {
    const ledger = new Ledger(never);
    const [left, taken] = [stored(ledger), stored(ledger)];
    const transaction = ledger.committing([left, taken], []);
    ledger.committing([ledger.received(message(taken), 0)], []);
    ledger.ended(transaction, "rolled back");
    expect(ledger.owed).toEqual([left]);
  });
});
