// The sizes of entities, against a list of messages that changes at random.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { type Listed, PAGE_MESSAGES } from "../src/nats/listing.ts";
import { type MeasuredStore, Sizes } from "../src/nats/sizes.ts";

class Model implements MeasuredStore {
  readonly root = "sb";
  messages: Listed[] = [];
  listed = 0;
  #last = 0;

  add(token: string, count: number, bytes: number): void {
    const subject = `sb.${token}.m.active`;
    for (let n = 0; n < count; n++)
      this.messages.push({ subject, sequence: ++this.#last, time: 0, bytes, timeToLive: undefined });
  }

  async state() {
    return { lastSequence: this.#last, messages: this.messages.length, bytes: 0 };
  }

  async subjects() {
    const counts = new Map<string, number>();
    for (const { subject } of this.messages) counts.set(subject, (counts.get(subject) ?? 0) + 1);
    return counts;
  }

  #matching(filter: string): Listed[] {
    return this.messages.filter(({ subject }) => filter.includes("*") || subject.startsWith(filter.slice(0, -1)));
  }

  async count(filter: string) {
    return this.#matching(filter).length;
  }

  async *list(filter: string, { above, upTo }: { above: number; upTo: number }) {
    const found = this.#matching(filter).filter(({ sequence }) => sequence > above && sequence <= upTo);
    this.listed += found.length;
    while (found.length > 0) yield found.splice(0, PAGE_MESSAGES);
  }
}

const TOKENS = ["q", "q$dlq", "t$a", "t$a$dlq", "t$b"];

it("is within 5 % for any mix of sizes and deletions", async () => {
  const step = fc.record({
    token: fc.constantFrom(...TOKENS),
    count: fc.constantFrom(0, 1, 30, 2_500),
    bytes: fc.constantFrom(5, 1_000, 1_100, 250_000),
    deletesEvery: fc.constantFrom(1, 2, 50, 3_000),
    deletesFrom: fc.nat(6_000),
    deletesFor: fc.constantFrom(0, 10, 3_000),
  });
  const property = fc.property(fc.array(step, { minLength: 6, maxLength: 14 }), async (steps) => {
    const model = new Model();
    const sizes = new Sizes(model);
    for (const { token, count, bytes, deletesEvery, deletesFrom, deletesFor } of steps) {
      model.add(token, count, bytes);
      model.messages = model.messages.filter(
        (_, at) => at < deletesFrom || at >= deletesFrom + deletesFor || at % deletesEvery > 0,
      );
      await sizes.measure();
      for (const each of [...TOKENS, "t"]) {
        const own = model.messages.filter(({ subject }) => subject.startsWith(each, 3));
        const exact = own.reduce((sum, message) => sum + message.bytes, 0);
        expect(Math.abs(sizes.of(each) - exact)).toBeLessThanOrEqual(exact * 0.05);
      }
    }
  });
  await fc.assert(property, { numRuns: 30, seed: Number(process.env.AMQP_PROPERTY_SEED ?? 1) });
});

it.for([1, 20])("the remainder of a topic with %i subscriptions has no deleted bytes", async (width) => {
  const message = fc.record({ bytes: fc.constantFrom(5, 1_000, 250_000), isDeleted: fc.boolean() });
  const property = fc.property(fc.array(message, { minLength: 20, maxLength: 60 }), async (messages) => {
    const model = new Model();
    const sizes = new Sizes(model);
    for (const [at, { bytes }] of messages.entries()) model.add(`t$${at % width}`, 1, bytes);
    model.add("other", 1, 1);
    await sizes.measure();
    model.messages.pop();
    expect(await sizes.remainderOf("t")).toBe(sizes.of("t"));
    model.messages = model.messages.filter((_, at) => !messages[at]?.isDeleted);
    for (let at = 0; at < width; at++) model.add(`t$${at}`, 3, 1);
    expect(await sizes.remainderOf("t")).toBeLessThanOrEqual(model.messages.reduce((sum, { bytes }) => sum + bytes, 0));
  });
  await fc.assert(property, { seed: Number(process.env.AMQP_PROPERTY_SEED ?? 1) });
});

it.for([10_000, 100_000])("lists little more than the new messages of a queue that holds %i", async (backlog) => {
  const model = new Model();
  const sizes = new Sizes(model);
  const send = (count: number): void => {
    for (let n = 0; n < count; n++) model.add("q", 1, n % 10 === 0 ? 100_000 : 5);
  };
  send(backlog);
  await sizes.measure();
  model.listed = 0;
  for (let round = 0; round < 5; round++) {
    send(3_000);
    model.messages.splice(0, 3_000);
    await sizes.measure();
  }
  expect(model.listed).toBeLessThanOrEqual(5 * (3_000 + PAGE_MESSAGES));
});
