// Serial numbers, windows and ranges of deliveries near the wrap-around at 2^32, against plain arithmetic.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Deliveries } from "../src/deliveries.ts";
import { advance, distance, inOrder, remaining } from "../src/serial.ts";
import { Windows } from "../src/windows.ts";

/** Where a count may stand: anywhere, and mostly near the places where mistakes show. */
const serial = fc.oneof(
  fc.integer({ min: -20, max: 20 }).map((n) => n >>> 0),
  fc.integer({ min: 2 ** 31 - 20, max: 2 ** 31 + 20 }),
  fc.integer({ min: 0, max: 2 ** 32 - 1 }),
);

test("a serial number behaves as an integer that nobody reduced", async () => {
  await fc.assert(
    fc.property(serial, fc.nat(2 ** 31 - 1), fc.nat(1000), (from, steps, credit) => {
      const to = advance(from, steps);
      expect(to).toBe(Number((BigInt(from) + BigInt(steps)) % 2n ** 32n));
      expect(distance(from, to)).toBe(steps);
      expect(inOrder(from, to)).toBe(true);
      expect(inOrder(to, from)).toBe(steps === 0);
      expect(remaining(credit, from, to)).toBe(Math.max(0, credit - steps));
      expect(remaining(credit, to, from)).toBe(steps === 0 ? credit : 0); // a peer that counts what was never sent
    }),
  );
});

test("two ends of a session agree on its windows, whatever is under way", async () => {
  await fc.assert(
    fc.property(serial, fc.integer({ min: 1, max: 9 }), fc.array(fc.boolean()), (initial, size, steps) => {
      const [sender, receiver] = [new Windows(5, initial), new Windows(size, 0)];
      receiver.update({ incomingWindow: 5, nextOutgoingId: initial });
      sender.update({ incomingWindow: size, nextOutgoingId: 0 });
      let underWay = 0;
      for (const sends of steps) {
        if (sends && sender.outgoing > 0) {
          sender.sent();
          underWay++;
        } else if (underWay > 0) {
          underWay--;
          expect(receiver.received()).toBe(true);
          if (!receiver.low) continue;
          receiver.renew();
          const { nextIncomingId, incoming: incomingWindow, nextOutgoingId } = receiver;
          sender.update({ nextIncomingId, incomingWindow, nextOutgoingId });
        }
        expect(sender.outgoing + underWay).toBeLessThanOrEqual(receiver.incoming);
      }
      expect(advance(receiver.nextIncomingId ?? 0, underWay)).toBe(sender.nextOutgoingId);
    }),
  );
});

test("a range holds the deliveries that lie in it, in order", async () => {
  const range = fc.record({
    first: fc.nat(60),
    length: fc.oneof(fc.nat(60), fc.nat(2 ** 31 - 1)),
    settled: fc.boolean(),
  });
  await fc.assert(
    fc.property(serial, fc.uniqueArray(fc.nat(60)), fc.array(range), (initial, steps, ranges) => {
      const tally = { count: 0 };
      const deliveries = new Deliveries<number>(tally);
      let left = steps.sort((a, b) => a - b);
      for (const step of left) deliveries.add(advance(initial, step), step);
      for (const { first, length, settled } of ranges) {
        const expected = left.filter((step) => step >= first && step <= first + length);
        expect(deliveries.range(advance(initial, first), advance(initial, first + length), { settled })).toEqual(
          expected,
        );
        if (settled) left = left.filter((step) => !expected.includes(step));
        expect([deliveries.size, tally.count]).toEqual([left.length, left.length]);
      }
    }),
  );
});
