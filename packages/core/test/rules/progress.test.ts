// The parts that end a wait by a fixed position, while other writers keep a shared level up.
import { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, it, vi } from "vitest";
import type { PublishSink } from "../../src/ports/jetstream.ts";
import { DeadLetterShare } from "../../src/ports/publishing/dead-letter-share.ts";
import { PublishTurn } from "../../src/ports/publishing/publish-turn.ts";

it("dead letters take half of the window and one more, and there is room when all are answered", async () => {
  const property = fc.property(fc.array(fc.nat(700), { maxLength: 60 }), fc.nat(), async (sizes, pick) => {
    const share = new DeadLetterShare((_, bytes, part) => bytes >= 1_000 * part);
    const [published, inWindow] = [vi.fn(), new Map<PublishSink, number>()];
    const answerOne = (): void => {
      const sink = [...inWindow.keys()][pick % inWindow.size] as PublishSink;
      inWindow.delete(sink);
      sink.published(0, "stored");
    };
    for (const size of sizes) {
      const { room } = share;
      while (share.room !== undefined) answerOne();
      await room;
      expect([...inWindow.values()].reduce((sum, bytes) => sum + bytes, 0)).toBeLessThan(500);
      inWindow.set(share.add({ published }, size), size);
    }
    while (inWindow.size > 0) answerOne();
    expect(share.room).toBeUndefined();
    expect(published).toHaveBeenCalledTimes(sizes.length);
  });
  await fc.assert(property, { seed: Number(process.env.AMQP_PROPERTY_SEED ?? 1) });
});

it.for([
  [0, 1_024],
  [960, 64],
  [1_000_000, 1],
] as const)(
  "a turn of messages with %i bytes has %i, and the next begins with their answers",
  async ([bytes, count]) => {
    const answers = Promise.withResolvers<void>();
    const turn = new PublishTurn(() => answers.promise);
    const takeAll = (): number => {
      let taken = 0;
      while (turn.take(bytes)) taken++;
      return taken;
    };
    expect(takeAll()).toBe(count);
    await nextTurn();
    expect(takeAll()).toBe(0);
    answers.resolve();
    await nextTurn();
    expect(takeAll()).toBe(count);
  },
);
