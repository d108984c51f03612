import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { InFlight, type Publish } from "../src/publish/in-flight.ts";

const KIB = 1024;

/** Fills the window, and answers it at the rate of the link. Returns the KiB that it took. */
function round(window: InFlight, kibPerSecond: number): number {
  const sent: Publish[] = [];
  while (window.free) {
    const publish = fake<Publish>({ size: 64 * KIB, subject: "" });
    window.add(publish);
    sent.push(publish);
  }
  window.adapt(window.bytes, (sent.length * 64 * 1000) / kibPerSecond);
  for (const publish of sent) window.remove(publish);
  return sent.length * 64;
}

it.for([
  [100, 128],
  [1_024, 256],
  [16_384, 4_096],
  [1_000_000, 32_768],
] as const)("at %i KiB a second the window settles at %i KiB, whatever it was before", ([rate, kib]) => {
  const window = new InFlight(undefined, true);
  for (const earlier of [rate, 1, 10_000_000]) {
    for (let count = 0; count < 10; count++) round(window, earlier);
    for (let count = 0; count < 10; count++) round(window, rate);
    expect(round(window, rate)).toBe(kib);
  }
});
