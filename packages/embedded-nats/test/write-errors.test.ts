import { expect, it } from "vitest";
import { isWriteError, restartDelayMs } from "../src/server/write-errors.ts";

it.for([
  ["Filestore [AMQP] Critical write error: open 2.blk: too many open files", true],
  ["JetStream stream '$G > KV_amqp' critical write error: write 1.blk: input/output error", true],
  ["Error writing state: no space left on device", true],
  ["JetStream failed to store a msg on stream '$G > AMQP': maximum bytes exceeded", false],
  ["JetStream resource limits exceeded for server", false],
  ["Slow Consumer Detected: WriteDeadline of 10s exceeded with 2 chunks of 65536 total bytes.", false],
  ["Filestore [AMQP] Ignoring non-write error: no message cache", false],
  ['127.0.0.1:1 - cid:5 - authentication error - User "Filestore [AMQP] Critical write error: x"', false],
] as const)("%s: causes a restart: %s", ([line, expected]) => {
  expect(isWriteError(line)).toBe(expected);
});

it.for([
  [0, 1_000, 250],
  [250, 1_000, 500],
  [32_000, 100_000, 60_000],
  [60_000, 400_000, 250],
] as const)("after a delay of %i ms and a run of %i ms, the restart waits %i ms", ([previous, healthy, expected]) => {
  expect(restartDelayMs(previous, healthy)).toBe(expected);
});
