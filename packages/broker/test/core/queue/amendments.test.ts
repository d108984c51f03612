// The memory limit of amendments, and the identity of their messages.
import { expect, it } from "vitest";
import type { PulledMessage } from "../../../src/core/ports/jetstream.ts";
import { AMENDMENTS_MAX_BYTES, Amendments } from "../../../src/core/queue/amendments.ts";

function message(sequence: number, time: number = 0): PulledMessage {
  return { sequence, time, properties: new Uint8Array(0) } as PulledMessage;
}

it("forgets the least recently amended message first", () => {
  const amendments = new Amendments(async () => undefined);
  const large = new Uint8Array(AMENDMENTS_MAX_BYTES / 4);
  for (const sequence of [1, 2, 1, 1, 3]) amendments.amend("q", message(sequence), large);
  expect([1, 2, 3].map((sequence) => amendments.apply("q", message(sequence)).properties.length > 0)).toEqual([
    true,
    false,
    true,
  ]);
});

it("prefers its own amendment to a loaded one, and ignores a reused sequence", () => {
  const amendments = new Amendments(async () => undefined);
  amendments.amend("q", message(1), Buffer.from("old"));
  const { all } = amendments;
  amendments.amend("q", message(1), Buffer.from("new"));
  amendments.load(all);
  expect([0, 1].map((time) => `${amendments.apply("q", message(1, time)).properties}`)).toEqual(["new", ""]);
});
