import { markFreeable } from "@amqp/jetstream/util";
import { expect, test } from "vitest";
import { SentBodies } from "../../src/server/sent-bodies.ts";

test("frees what is acknowledged and has left the transport, and nothing else", () => {
  const transport = { bufferedOctets: 0 };
  const bodies = new SentBodies(transport);
  const [first, second, third] = [1, 2, 3].map((each) => Buffer.alloc(100_000, each)) as [Buffer, Buffer, Buffer];
  const small = Buffer.allocUnsafeSlow(10_000);
  [first, second, third, small].forEach(markFreeable);
  const lengths = (): readonly number[] => [first, second, third, small].map(({ length }) => length);
  bodies.sending(first, 100_100);
  bodies.sending(second, 200_200);
  bodies.writing(200_200);
  bodies.sending(third, 100_100);
  bodies.sending(small, 110_100);
  transport.bufferedOctets = 100_100; // the second
  for (const each of [first, second, third, small]) bodies.acknowledged(each);
  expect(lengths()).toEqual([0, 100_000, 100_000, 10_000]);
  transport.bufferedOctets = 0;
  bodies.free();
  expect(lengths()).toEqual([0, 0, 100_000, 10_000]);
  bodies.writing(110_100);
  bodies.free();
  expect(lengths()).toEqual([0, 0, 0, 10_000]);
  // Of another connection.
  const other = Buffer.alloc(100_000);
  markFreeable(other);
  bodies.acknowledged(other);
  expect(other.length).toBe(100_000);
});

test("leaves a buffer alone that may hold other messages", () => {
  const bodies = new SentBodies({ bufferedOctets: 0 });
  const batch = Buffer.alloc(100_010);
  const body = batch.subarray(0, 100_000);
  bodies.sending(body, body.length);
  bodies.writing(body.length);
  bodies.acknowledged(body);
  expect(batch.length).toBe(100_010);
});
