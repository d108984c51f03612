import * as fc from "fast-check";
import { expect, it } from "vitest";
import type { NewMessage } from "../src/nats/batches.ts";
import { decodeJournal, encodeJournal } from "../src/nats/journal-format.ts";
import { marksOf, toMark } from "../src/nats/marks.ts";

const MARKS = ["a", "b", "a"].map((subject) => toMark(subject, 1_000));

it("a journal gives back its messages, and which of them share a mark", async () => {
  const message = fc.record({
    subject: fc.string({ maxLength: 2 }),
    payload: fc.uint8Array({ max: 1, maxLength: 12 }).map((bytes) => Buffer.from(bytes)),
    marks: fc.subarray(MARKS),
  });
  const shape = (messages: readonly NewMessage[]): unknown =>
    messages.map(({ subject, payload, marks = [] }) => [
      subject,
      payload,
      marks,
      marks.map((mark) => marksOf(messages).indexOf(mark)),
    ]);
  await fc.assert(
    fc.property(fc.array(message), (messages) => {
      expect(shape(decodeJournal(encodeJournal(messages)))).toEqual(shape(messages));
    }),
  );
});

it("a journal holds a body once, even if the copies have different properties", () => {
  const body = Buffer.alloc(100_000, 1);
  const copies = Array.from({ length: 50 }, (_, n) => ({
    subject: `s${n}`,
    payload: Buffer.concat([Buffer.from(`${n}`), body]),
  }));
  expect(encodeJournal(copies).length).toBeLessThan(body.length + 5_000);
});
