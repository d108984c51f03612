// The real state machine, takeover and forwarding on a virtual clock. `main.ts` runs more seeds, or prints the trace of one.
import { expect, it, onTestFinished, vi } from "vitest";
import { Claim } from "../../../src/queue/claim.ts";
import { Link } from "../../../src/queue/link.ts";
import { CheckpointWriter } from "../../../src/queue/owner/checkpoint-writer.ts";
import { ConsumerStorage } from "../../../src/queue/owner/consumer/consumer-storage.ts";
import { Gateways } from "../../../src/queue/owner/gateways.ts";
import { Owner } from "../../../src/queue/owner/owner.ts";
import { Progress } from "../../../src/queue/state/progress.ts";
import { RecentAcks } from "../../../src/queue/state/recent-acks.ts";
import { simulate } from "./run.ts";

const SEEDS = 1_000;

/** The first seed that breaks a law, with what it broke. */
async function firstFailure() {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { violations } = await simulate(seed);
    if (violations.length > 0) return `seed ${seed}: ${violations.join("; ")}`;
  }
  return undefined;
}

it(`keeps every law with ${SEEDS} seeds`, { timeout: 300_000 }, async () => {
  expect(await firstFailure()).toBeUndefined();
});

it.for([
  ["concurrent gets are answered in order", [4178, 10465]],
  ["a lost session releases its reservation", [4923]],
  ["an owner that stops during its takeover hands the delivery counts over", [6052, 8525]],
] as const)("%s", async ([, seeds]) => {
  for (const seed of seeds) expect((await simulate(seed, true)).violations, `seed ${seed}`).toEqual([]);
});

it("a rejection that two owners receive around a lost consumer makes one dead letter", async () => {
  expect((await simulate(6089)).violations).toEqual([]);
});

it("replays a seed exactly", async () => {
  for (let seed = 1; seed <= 10; seed++) expect(await simulate(seed)).toEqual(await simulate(seed));
});

const { stop } = Owner.prototype;
const { receive } = Link.prototype;

it.for([
  [
    "a lost handover",
    /flagged without a cause|has failed/,
    () =>
      vi.spyOn(Owner.prototype, "stop").mockImplementation(async function (this: Owner) {
        await stop.call(this);
        return undefined;
      }),
  ],
  ["a stale owner", /two gateways own|held twice/, () => vi.spyOn(Claim.prototype, "abort").mockReturnValue()],
  ["a takeover without a census", /held twice/, () => vi.spyOn(Gateways.prototype, "census").mockResolvedValue()],
  [
    "a lost frame that goes unnoticed",
    /stalled|lost|overtaken|did not end|JetStream still has/,
    () =>
      vi.spyOn(Link.prototype, "receive").mockImplementation(function (this: Link<never>, frame) {
        for (let number = frame.number; number >= 0; number--) {
          const events = receive.call(this, { ...frame, number });
          if (events !== undefined) return events;
        }
        return [];
      }),
  ],
  [
    "a stop without a checkpoint",
    /came again/,
    () => vi.spyOn(CheckpointWriter.prototype, "close").mockResolvedValue(),
  ],
  [
    "a checkpoint that settles too much",
    /lost|stalled/,
    () => {
      const { reach } = Progress.prototype;
      return vi.spyOn(Progress.prototype, "reach").mockImplementation(function (this: Progress, range, held, seen) {
        reach.call(this, range, held.slice(1), seen);
      });
    },
  ],
  ["forgotten acknowledgements", /came again after/, () => vi.spyOn(RecentAcks.prototype, "add").mockReturnValue()],
  [
    "a lost delivery that goes unnoticed",
    /stalled|lost|overtaken/,
    () => {
      const { resync } = ConsumerStorage.prototype;
      return vi.spyOn(ConsumerStorage.prototype, "resync").mockImplementation(function (
        this: ConsumerStorage,
        mayBeDamaged,
      ) {
        if (!this.level.isSynced || mayBeDamaged !== undefined) resync.call(this, mayBeDamaged);
      });
    },
  ],
] as const)("finds a planted bug: %s", async ([, law, plant]) => {
  const spy = plant();
  onTestFinished(() => spy.mockRestore());
  let found = "";
  for (let seed = 1; seed <= SEEDS && !law.test(found); seed++) found = (await simulate(seed)).violations.join("; ");
  expect(found).toMatch(law);
});
