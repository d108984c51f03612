// What a gateway concludes from the bucket's log about the gateways that have left.
import { natsNow } from "@amqp/jetstream/util";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { Departures } from "../../src/gateways/departures.ts";

const NEVER = Number.NEGATIVE_INFINITY;
type Step = (departures: Departures) => void;

const entry =
  (id: string, value: object | undefined, more = () => ({})): Step =>
  (departures) =>
    departures.apply({ key: `r.${id}`, value: value && Buffer.from(JSON.stringify(value)), revision: 1, ...more() });
const lease = (id: string, value = {}) => entry(id, value);
const expiry = (id: string, agoMs = 0) => entry(id, undefined, () => ({ expiredAt: natsNow() - agoMs }));
const release = (id: string) => entry(id, undefined, () => ({ isDeleted: true }));
const serve: Step = (departures) => departures.startServing({ followsCrash: false });
const serveAfterCrash: Step = (departures) => departures.startServing({ followsCrash: true });

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

it.each<[string, Step[], { lost?: string[]; lossAgo?: number; crashAgo?: number }]>([
  ["an expiry is a loss", [serve, lease("a"), expiry("a")], { lost: ["a"] }],
  ["a release is no loss", [serve, lease("a"), release("a")], {}],
  ["a visitor is no loss", [serve, lease("a", { visits: true }), expiry("a")], {}],
  ["a return ends a loss", [serve, lease("a"), expiry("a"), lease("b", { former: ["a"] }), release("b")], {}],
  ["a replaced lease is no loss", [serve, lease("a"), lease("b", { former: ["a"] }), expiry("a")], {}],
  ["an expiry during the start is a crash", [lease("a"), expiry("a"), serve], { lossAgo: 0, crashAgo: 0 }],
  ["a marker alone only lengthens waits", [expiry("a", 9_000), serve], { lossAgo: 9_000 }],
  ["a marker dates a known crash", [expiry("a", 9_000), serveAfterCrash], { lossAgo: 9_000, crashAgo: 9_000 }],
  ["a marker from the future counts from now", [expiry("a", -3_600_000), serve], { lossAgo: 0 }],
  ["a return ends a marker's loss", [expiry("a", 9_000), serve, lease("b", { former: ["a"] })], {}],
  [
    "a peer's report outweighs a marker that looks old",
    [expiry("a", 3_000_000), serve, (departures) => departures.reportLoss(performance.now() - 5_000)],
    { lossAgo: 5_000 },
  ],
])("%s", (_, steps, { lost = [], lossAgo, crashAgo }) => {
  const departures = new Departures();
  for (const step of steps) step(departures);
  const at = (agoMs: number | undefined) => (agoMs === undefined ? NEVER : performance.now() - agoMs);
  expect([...departures.losses.keys()]).toEqual(lost);
  expect([departures.earlierLossAt, departures.earlierCrashAt]).toEqual([at(lossAgo), at(crashAgo)]);
});

it("keeps the latest 64 losses, and other departures for a minute", () => {
  const departures = new Departures();
  serve(departures);
  for (let count = 0; count < 100; count++) {
    vi.advanceTimersByTime(25_000);
    const [lost, stopped] = [`lost${count}`, `stopped${count}`];
    for (const step of [lease(lost), expiry(lost), lease(stopped), release(stopped)]) step(departures);
  }
  expect(departures.losses.size).toBe(64);
  expect(departures.ended).toEqual([97, 98, 99].flatMap((count) => [`lost${count}`, `stopped${count}`]));
});
