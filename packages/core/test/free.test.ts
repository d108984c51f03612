import { free, MIN_FREED_BYTES } from "@amqp/jetstream/util";
import { expect, test } from "vitest";

test("frees large buffers, and leaves alone what may share its memory with others", () => {
  const size = MIN_FREED_BYTES;
  const whole = Buffer.allocUnsafeSlow(size);
  const payload = Buffer.allocUnsafeSlow(size + 1).subarray(0, size);
  const small = Buffer.allocUnsafeSlow(size - 1);
  const [first, second] = [Buffer.allocUnsafeSlow(2 * size), Buffer.allocUnsafeSlow(2 * size)];
  const parts = [first.subarray(0, size), second.subarray(size)];
  for (const each of [whole, payload, small, ...parts]) free(each);
  expect([whole, payload].map(({ length }) => length)).toEqual([0, 0]);
  expect([small, ...parts].map(({ length }) => length)).toEqual([size - 1, size, size]);
});
