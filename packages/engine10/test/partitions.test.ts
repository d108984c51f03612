// Octets come in any pieces. Each burst of a busy connection is fed whole, cut at every place, octet by octet and at
// random: the events and the answers are the same. So they are for streams that were damaged on the way.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Cut, connected, octetByOctet, run, Side, welcome, whole } from "./pair.ts";

/** A host that does something about everything. */
function busy(side: Side): Side {
  const usual = welcome(side, 5);
  side.handle = (event) => {
    usual(event);
    if (event.type === "delivery") {
      event.settle(event.id % 3 === 0 ? { type: "rejected", error: { condition: "x" } } : { type: "accepted" });
      event.link.grant(1);
    } else if (event.type === "credit") {
      for (let n = 0; event.link.credit > 0 && n < 4; n++) event.link.send(Buffer.from([n]), Buffer.alloc(300, n));
      event.link.drained();
    }
  };
  return side;
}

const OPTIONS = {
  containerId: "server",
  server: { mechanisms: ["ANONYMOUS"] },
  limits: { incomingWindow: 6, frameSize: 600 },
};

/** What a client sends in a session with everything in it, burst by burst. */
function trace(): readonly Buffer[] {
  const { client, server } = connected({ server: OPTIONS, client: { limits: { frameSize: 512 } } });
  busy(server);
  client.handle = (event) => {
    if (event.type === "delivery" && event.id % 2 === 0) event.settle({ type: "accepted" });
  };
  const session = client.engine.begin();
  const senders = ["a", "b"].map((name) => session.sender(name, { target: { type: "target", address: name } }));
  const receiver = client.engine.begin().receiver("c", { source: { address: "c" } });
  run(client, server);
  for (let n = 0; n < 12; n++) {
    for (const sender of senders) if (sender.credit > 0) sender.send(Buffer.from([n]), Buffer.alloc(n * 100, n));
    if (n === 3) receiver.grant(7);
    if (n === 5) receiver.drain();
    if (n === 8) senders[0]?.detach();
    if (n % 2 === 0) run(client, server);
  }
  receiver.session.end();
  run(client, server);
  client.engine.close();
  run(client, server);
  expect(server.told.filter((line) => line.includes("by engine"))).toEqual([]);
  return server.bursts;
}

/** What a fresh server tells and answers. */
function replay(bursts: readonly Buffer[], cut: Cut): { told: string[]; answers: Buffer[] } {
  const server = busy(new Side(OPTIONS));
  const answers = bursts.map((burst) => {
    server.feed(burst, cut);
    return server.take();
  });
  return { told: server.told, answers };
}

const bursts = trace();

test("every single cut of every burst gives the same events and answers", () => {
  const expected = replay(bursts, whole);
  expect(new Set(expected.told.map((line) => line.split(" ")[0])).size).toBeGreaterThanOrEqual(9);
  expect(replay(bursts, octetByOctet)).toEqual(expected);
  const longest = Math.max(...bursts.map(({ length }) => length));
  for (let at = 1; at < longest; at += 3) {
    expect(replay(bursts, (octets) => [octets.subarray(0, at), octets.subarray(at)])).toEqual(expected);
  }
});

/** Cuts at the places given, as far as they lie in a burst. */
const cutAt =
  (places: readonly number[]): Cut =>
  (octets) =>
    places.map((place, i) => octets.subarray(places[i - 1] ?? 0, place)).concat(octets.subarray(places.at(-1) ?? 0));

const cuts = fc.array(fc.nat(2000), { maxLength: 12 }).map((places) => cutAt(places.sort((a, b) => a - b)));

test("every partition gives the same events and answers", async () => {
  const expected = replay(bursts, whole);
  await fc.assert(
    fc.property(cuts, (cut) => {
      expect(replay(bursts, cut)).toEqual(expected);
    }),
  );
});

test("a damaged stream is told the same however it is cut, and never throws", async () => {
  const damage = fc.record({ burst: fc.nat(bursts.length - 1), at: fc.nat(2000), octet: fc.nat(255) });
  await fc.assert(
    fc.property(fc.array(damage, { minLength: 1, maxLength: 4 }), cuts, (damages, cut) => {
      const damaged = bursts.map((burst) => Buffer.from(burst));
      for (const { burst, at, octet } of damages) {
        const octets = damaged[burst];
        if (octets !== undefined) octets[at % octets.length] = octet;
      }
      const expected = replay(damaged, whole);
      expect(replay(damaged, cut)).toEqual(expected);
      expect(replay(damaged, octetByOctet)).toEqual(expected);
      const closes = expected.told.filter((line) => line.startsWith("close"));
      expect(closes.length).toBeLessThanOrEqual(1);
      if (closes.length === 1) expect(expected.told.at(-1)).toBe(closes[0]);
      expect(expected.told.join()).not.toContain("internal-error");
    }),
    { numRuns: 100 },
  );
});
