// Well-formed frames in any order with any numbers in them, against a host that answers as hosts do. Nothing throws,
// each thing that began ends once, the close is last, and what was counted against the limits is given back.
import { encodeFrame, type PerformativeInput } from "@amqp/codec10";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Event } from "../src/index.ts";
import { octetByOctet, whole } from "./pair.ts";
import { ATTACH_SENDER, BEGIN, octetsOf, Server } from "./wire.ts";

const few = fc.nat(3);
const id = fc.oneof(fc.nat(6), fc.constantFrom(2 ** 32 - 1, 2 ** 31, 2 ** 31 - 1));
const flag = fc.boolean();
const perhaps = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined });
const windows = { nextIncomingId: perhaps(id), incomingWindow: fc.nat(5), nextOutgoingId: id, outgoingWindow: few };
const state = fc.constantFrom({ type: "accepted" } as const, { type: "rejected" } as const, undefined);
const error = perhaps(fc.constant({ condition: "amqp:not-found" }));

const performative = fc.oneof(
  {
    weight: 2,
    arbitrary: fc.record({ type: fc.constant("begin" as const), ...windows, remoteChannel: fc.constant(undefined) }),
  },
  {
    weight: 8,
    arbitrary: fc.record({
      type: fc.constant("attach" as const),
      name: fc.constantFrom("a", "b"),
      handle: few,
      role: flag,
      sndSettleMode: fc.nat(2),
      rcvSettleMode: fc.nat(1),
      initialDeliveryCount: perhaps(id),
    }),
  },
  {
    weight: 8,
    arbitrary: fc.record({
      type: fc.constant("flow" as const),
      ...windows,
      handle: perhaps(few),
      deliveryCount: perhaps(id),
      linkCredit: perhaps(fc.nat(5)),
      drain: flag,
      echo: flag,
    }),
  },
  {
    weight: 16,
    arbitrary: fc.record({
      type: fc.constant("transfer" as const),
      handle: few,
      deliveryId: perhaps(id),
      deliveryTag: perhaps(fc.constant(Buffer.from("t"))),
      settled: perhaps(flag),
      more: flag,
      aborted: fc.nat(5).map((n) => n === 0),
      state,
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      type: fc.constant("disposition" as const),
      role: flag,
      first: id,
      last: perhaps(id),
      settled: flag,
      state,
    }),
  },
  { weight: 3, arbitrary: fc.record({ type: fc.constant("detach" as const), handle: few, closed: flag, error }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant("end" as const), error }) },
);

const frames = fc.array(fc.tuple(fc.nat(1), performative, fc.nat(40)), { maxLength: 60, size: "max" });
const limits = { sessions: 2, links: 4, unsettled: 5, incomingWindow: 6, assembling: 60, messageSize: 50 };

function host(): { server: Server; begun: Map<object, number> } {
  const server = new Server({ limits });
  const begun = new Map<object, number>();
  server.also((event: Event) => {
    if (event.type === "attach" && event.link.role) event.link.answersOversized = event.link.handle % 2 === 0;
    if (event.type === "attach" || event.type === "attached") begun.set(event.link, 0);
    else if (event.type === "begin") begun.set(event.session, 0);
    else if (event.type === "detach") begun.set(event.link, (begun.get(event.link) ?? 9) + 1);
    else if (event.type === "end") begun.set(event.session, (begun.get(event.session) ?? 9) + 1);
    else if (event.type === "delivery" && event.id % 2 === 0) event.settle({ type: "accepted" });
    else if (event.type === "credit") {
      while (event.link.credit > 0 && event.link.send(Buffer.from("t"), Buffer.from("m")))
        if (event.link.draining) break;
      event.link.drained();
    } else if (event.type === "outcome" && !event.settled) for (const delivery of event.deliveries) delivery.settle();
  });
  return { server, begun };
}

test("any frames in any order end what they break, and nothing else", async () => {
  let survived = 0;
  await fc.assert(
    fc.property(frames, (sent) => {
      const octets = sent.map(([channel, frame, size]) => {
        const payload = frame.type === "transfer" ? Buffer.alloc(size) : undefined;
        return encodeFrame(channel, frame as PerformativeInput, payload);
      });
      const stream = Buffer.concat([0, 1].map((channel) => octetsOf([BEGIN], channel)).concat(octets));
      const told = [whole, octetByOctet].map((cut) => {
        const { server, begun } = host();
        server.feed(stream, cut);
        server.take();
        expect(server.told.join()).not.toContain("internal-error");

        if (!server.engine.closed) {
          // End both sessions: all that a connection may use is there again.
          for (const { session } of server.all("begin")) session.end();
          const fresh = [0, 1].map((channel) => octetsOf([{ type: "end" }], channel));
          server.feed(Buffer.concat(fresh));
          server.take();
          if (!server.engine.closed) {
            survived++;
            const names = [0, 1, 2, 3].map((handle) => ({ ...ATTACH_SENDER, handle, name: `${handle}` }));
            const part = {
              type: "transfer",
              handle: 0,
              deliveryId: 0,
              deliveryTag: Buffer.from("t"),
              more: true,
            } as const;
            const answer = server.answer(BEGIN, ...(names as PerformativeInput[]), [part, "x".repeat(50)]);
            expect(answer.map(({ type }) => type).filter((type) => type !== "flow")).toEqual([
              "begin",
              ...names.map(() => "attach"),
            ]);
          }
        }
        server.engine.disconnected();
        server.pump();
        expect([...begun.values()].filter((ends) => ends !== 1)).toEqual([]);
        expect(server.all("close")).toHaveLength(1);
        expect(server.told.at(-1)).toMatch(/^close/);
        return server.told;
      });
      expect(told[1]).toEqual(told[0]);
    }),
    { numRuns: 300 },
  );
  expect(survived).toBeGreaterThan(20);
});
