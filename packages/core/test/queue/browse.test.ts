// A browser reads the stream with a cursor of its own, whose messages NATS does not repeat.
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import type { PulledMessage, PullSink } from "../../src/ports/jetstream.ts";
import { QueueBrowser } from "../../src/queue/client/browse.ts";
import { NO_OPTIONS } from "../leader/context.ts";

const STORED = [1, 2, 3];

function messageAt(sequence: number): PulledMessage {
  const content = { format: "amqp-0-9-1", properties: new Uint8Array(2), body: new Uint8Array() } as const;
  return { ...content, sequence, subject: "amqp._.q", time: 0, routed: undefined, ackSubject: "" } as PulledMessage;
}

it("a browser reads a batch again that has lost a message on its way", async () => {
  let lost = [2];
  const openCursor = async (_: readonly string[], above: number) => ({
    close: vi.fn(),
    openPull: (sink: PullSink) => ({
      drain: async () => undefined,
      request: (count: number) => {
        const arriving = STORED.filter((sequence) => sequence > above && !lost.includes(sequence)).slice(0, count);
        const reason = lost.length > 0 ? "lost" : "empty";
        lost = [];
        for (const sequence of arriving) sink.message(messageAt(sequence));
        if (arriving.length < count) sink.ended(count - arriving.length, reason);
      },
    }),
  });
  const queue = { ...NO_OPTIONS, reader: "" };
  const context = {
    jetstream: { openCursor, lastSequence: async () => 3, nextAbove: vi.fn(), outageTimeoutMs: 1_000 },
    topology: { root: "amqp", queue: () => queue, filters: () => ["amqp._.q"], holds: () => true },
    codec: { expirationOf: vi.fn() },
    clock: { now: () => 0 },
    peers: {},
  };
  const view = async () => ({ position: 0, first: 1, ready: [], settled: [], seenUpTo: 0 });
  const browser = new QueueBrowser(fake(context), "q", fake({ view, isDeleted: () => false }));
  expect((await browser.read(3))?.map(({ sequence }) => sequence)).toEqual(STORED);
});
