// What @amqp/translator says of filters, asked of a real nats-server: JetStream takes every antichain as a consumer's
// filters, refuses every pair of which one is a subset of the other (10138), and delivers exactly what `matches` says.
// The sets are drawn with a fixed seed, so that a failure is the same failure again.
import { antichain, isFault, isSubset, matches, toFilters, toSubject } from "@amqp/translator";
import {
  AckPolicy,
  type JetStreamClient,
  type JetStreamManager,
  jetstream,
  jetstreamManager,
} from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { PATIENCE } from "../harness/patience.ts";

const KEYS = ["", "a", "b", "a.a", "a.b", "b.a", "é.b", "a.b.c", "$JS.a.b", "a.a.a.a"];
const EXCHANGES = ["", "t", "u"];

let nats: NatsConnection;
let manager: JetStreamManager;
let stream: JetStreamClient;
const published: string[] = [];

beforeAll(async () => {
  nats = await connect({ servers: (await startNats()).url });
  manager = await jetstreamManager(nats);
  stream = jetstream(nats);
  await manager.streams.add({ name: "AMQP", subjects: ["amqp.>"], storage: "memory" });
  for (const exchange of EXCHANGES) {
    for (const key of KEYS) {
      const subject = toSubject(exchange, key);
      if (isFault(subject)) throw new Error(subject.text);
      await stream.publish(subject);
      published.push(subject);
    }
  }
});

afterAll(async () => {
  await nats?.close();
  await releaseAll();
});

const words = fc.array(fc.constantFrom("a", "b", "*"), { maxLength: 3 });
const bindingKey = fc.tuple(words, fc.boolean()).map(([head, rest]) => [...head, ...(rest ? ["#"] : [])].join("."));
const bindings = fc.array(
  fc.tuple(fc.constantFrom("direct", "fanout", "topic", "topic"), fc.constantFrom(...EXCHANGES), bindingKey),
  { minLength: 1, maxLength: 8 },
);

describe("JetStream and the translator agree", () => {
  it("accepts the antichain of any bindings as filters, and delivers each matching message once", async () => {
    for (const [round, drawn] of (await fc.sample(bindings, { numRuns: 60, seed: 1326 })).entries()) {
      const given = drawn.flatMap(([kind, exchange, key]) => {
        const filters = toFilters(kind, exchange, key);
        return isFault(filters) ? [] : filters;
      });
      const filters = antichain([...given, "amqp._.own"]);
      const expected = published.filter((subject) =>
        [...given, "amqp._.own"].some((filter) => matches(filter, subject)),
      );
      expect(await delivered(`round-${round}`, filters), JSON.stringify(filters)).toEqual(expected);
    }
  });

  it("refuses with 10138 exactly the pairs of which one is a subset of the other", async () => {
    const filter = fc
      .tuple(fc.array(fc.constantFrom("a", "*"), { maxLength: 2 }), fc.constantFrom("a", "*", ">"))
      .map(([head, last]) => ["amqp", ...head, last].join("."));
    const pairs = await fc.sample(fc.tuple(filter, filter), { numRuns: 120, seed: 10138 });
    const verdicts = { taken: 0, refused: 0 };
    for (const [round, [a, b]] of pairs.entries()) {
      const refused = await delivered(`pair-${round}`, [a, b]).then(
        () => false,
        (error: { code?: number }) => error.code === 10138 || Promise.reject(error),
      );
      expect(refused, `${a} and ${b}`).toBe(isSubset(a, b) || isSubset(b, a));
      verdicts[refused ? "refused" : "taken"]++;
    }
    expect(verdicts.taken).toBeGreaterThan(20);
    expect(verdicts.refused).toBeGreaterThan(20);
  });

  it("stores a key of 255 bytes with an exchange name of 128", async () => {
    for (const key of ["k".repeat(255), `${"k.".repeat(127)}k`, "é".repeat(127)]) {
      const subject = toSubject("x".repeat(128), key);
      if (isFault(subject)) throw new Error(subject.text);
      const { seq } = await stream.publish(subject);
      expect((await manager.streams.getMessage("AMQP", { seq }))?.subject).toBe(subject);
      await manager.streams.deleteMessage("AMQP", seq);
    }
  });
});

/** The subjects that a consumer with these filters delivers, in order, asked of the server. */
async function delivered(name: string, filters: readonly string[]): Promise<string[]> {
  await manager.consumers.add("AMQP", {
    durable_name: name,
    ack_policy: AckPolicy.None,
    mem_storage: true,
    filter_subjects: [...filters],
  });
  try {
    const consumer = await stream.consumers.get("AMQP", name);
    const { num_pending } = await consumer.info();
    const subjects: string[] = [];
    if (num_pending === 0) return subjects;
    for await (const message of await consumer.fetch({ max_messages: num_pending, expires: PATIENCE })) {
      subjects.push(message.subject);
    }
    expect((await consumer.info()).num_pending).toBe(0);
    return subjects;
  } finally {
    await manager.consumers.delete("AMQP", name);
  }
}
