import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { LargeSchedules } from "../../src/nats/side/large-schedules.ts";
import type { PublishSink } from "../../src/ports/jetstream.ts";

it.for([
  [100, 1_600, ["stored"], "stored"],
  [101, 1_499, ["stored"], "stored"],
  [101, 1_500, [], "full"],
  [101, undefined, [], "refused"],
  [101, 0, ["unknown"], "unknown"],
  [101, 0, ["refused", "stored"], "stored"],
  [101, 0, ["refused", "refused", "refused", "refused", "refused"], "refused"],
] as const)(
  "a schedule of %i bytes, with %s of 1,600 used and the answers %j, is %s",
  async ([bytes, used, answers, outcome]) => {
    const state = async () =>
      used === undefined ? Promise.reject(new Error("away")) : { bytes: used, lastSequence: 7 };
    const schedules = new LargeSchedules(fake({ state, space: { readAt: 1, quotaBytes: 1_600, refused: vi.fn() } }));
    const headers: string[] = [];
    const publish = (lines: string, sink: PublishSink) =>
      sink.published(0, answers[headers.push(lines) - 1] ?? "stored");
    const { promise, resolve } = Promise.withResolvers();
    schedules.store(bytes, publish, { published: (_, known) => resolve(known) }, 0);
    expect(await promise).toBe(outcome);
    expect(headers).toEqual(answers.map(() => (bytes > 100 ? "Nats-Expected-Last-Sequence: 7\r\n" : "")));
  },
);
