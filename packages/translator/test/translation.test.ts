// The laws that make the translation one: the theorem of HIP §2.1, injectivity and the inverse of HIP §2.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  checkName,
  checkRoutingKey,
  checkWord,
  fromSubject,
  implicitFilter,
  isFault,
  isSubset,
  isWord,
  keyMatches,
  matches,
  toFilters,
  toName,
  toSubject,
  toWord,
} from "../src/index.ts";
import { anyText, bindingKeys, exchanges, keys, kinds, literalKeys } from "./arbitraries.ts";

const RUNS = { numRuns: 5_000 };

describe("HIP §2.1, the table", () => {
  it.each([
    ["topic", "t", "a.*", ["amqp.t.a.*"]],
    ["topic", "t", "a.#", ["amqp.t.a", "amqp.t.a.>"]],
    ["topic", "t", "#", ["amqp.t", "amqp.t.>"]],
    ["topic", "t", "", ["amqp.t"]],
    ["topic", "t", "*.a.*", ["amqp.t.*.a.*"]],
    ["topic", "t", "*.#", ["amqp.t.*", "amqp.t.*.>"]],
    ["fanout", "f", "anything", ["amqp.f", "amqp.f.>"]],
    ["fanout", "f", "", ["amqp.f", "amqp.f.>"]],
    ["fanout", "f", "a..#.b >", ["amqp.f", "amqp.f.>"]],
    ["direct", "d", "k", ["amqp.d.k"]],
    ["direct", "d", "k.l", ["amqp.d.k.l"]],
    ["direct", "d", "", ["amqp.d"]],
  ] as const)("%s exchange %s, binding key '%s' is %j", (kind, exchange, key, filters) => {
    expect(toFilters(kind, exchange, key)).toEqual(filters);
  });

  it("derives a queue's implicit binding as the direct binding of the default exchange", () => {
    expect(implicitFilter("q")).toBe("amqp._.q");
    expect(toFilters("direct", "", "q")).toEqual([implicitFilter("q")]);
  });
});

describe("HIP §2, subjects", () => {
  it.each([
    ["", "", "amqp._"],
    ["", "_", "amqp._._"],
    ["", "q", "amqp._.q"],
    ["x", "", "amqp.x"],
    ["x", "a.b", "amqp.x.a.b"],
    ["x", "$JS.é", "amqp.x.$JS.é"],
  ])("exchange '%s' with key '%s' is %s", (exchange, routingKey, subject) => {
    expect(toSubject(exchange, routingKey)).toBe(subject);
    expect(fromSubject(subject)).toEqual({ exchange, routingKey });
  });

  it("takes another root", () => {
    expect(toSubject("x", "k", "org.amqp")).toBe("org.amqp.x.k");
    expect(fromSubject("org.amqp.x.k", "org.amqp")).toEqual({ exchange: "x", routingKey: "k" });
    expect(toFilters("topic", "x", "#", "org")).toEqual(["org.x", "org.x.>"]);
    expect(implicitFilter("q", "org")).toBe("org._.q");
  });

  it("reads what a native publisher chose, and nothing a delivery cannot carry", () => {
    expect(fromSubject("amqp.t.a*")).toEqual({ exchange: "t", routingKey: "a*" });
    expect(fromSubject("amqp.t.#")).toEqual({ exchange: "t", routingKey: "#" });
    expect(fromSubject(`amqp.t.${"k".repeat(255)}`)?.routingKey).toHaveLength(255);
    expect(fromSubject(`amqp.t.${"é".repeat(127)}`)?.routingKey).toHaveLength(127);
    for (const subject of [
      "amqp",
      "amqp.",
      "amqpx.t.k",
      "kafka-orders-0.data",
      "amqp.é.k",
      "amqp.t.",
      `amqp.t.${"k".repeat(256)}`,
      `amqp.t.${"é".repeat(128)}`,
    ]) {
      expect(fromSubject(subject), subject).toBeUndefined();
    }
  });
});

describe("what the specification does not allow is escaped", () => {
  it.each([
    ["orders.eu", "created", "amqp.orders=2Eeu.created"],
    ["Shop.Orders:Created", "", "amqp.Shop=2EOrders=3ACreated"],
    ["amq.topic", "a", "amqp.amq=2Etopic.a"],
    ["_", "a", "amqp.=5F.a"],
    ["a=2Eb", "a", "amqp.a=3D2Eb.a"],
    ["é", "é", "amqp.=C3=A9.é"],
    ["", "orders.eu", "amqp._.orders.eu"],
    ["x", "a b", "amqp.x.a#20b"],
    ["x", "*.#.>", "amqp.x.#2A.#23.#3E"],
    ["x", "a..b.", "amqp.x.a.#.b.#"],
    ["x", "a=2A", "amqp.x.a=2A"],
    ["x", "a#2A", "amqp.x.a#232A"],
    ["x", "a\u00a0b", "amqp.x.a#C2#A0b"],
  ])("exchange '%s' with key '%s' is %s", (exchange, routingKey, subject) => {
    expect(toSubject(exchange, routingKey)).toBe(subject);
    expect(fromSubject(subject)).toEqual({ exchange, routingKey });
  });

  it.each([
    ["topic", "a.b*", ["amqp.x.a.b#2A"]],
    ["topic", "a..*", ["amqp.x.a.#.*"]],
    ["topic", "a b.#", ["amqp.x.a#20b", "amqp.x.a#20b.>"]],
    ["direct", "*.#", ["amqp.x.#2A.#23"]],
  ] as const)("a %s binding with '%s' is %j", (kind, key, filters) => {
    expect(toFilters(kind, "x", key)).toEqual(filters);
  });

  it("a queue's own filter is that of its name as a key", () => {
    expect(implicitFilter("celery@host.celery.pidbox")).toBe("amqp._.celery@host.celery.pidbox");
    expect(implicitFilter("a b")).toBe("amqp._.a#20b");
  });
});

/** Text that a client can send in UTF-8. */
const wellFormed = (text: string) => !/[\p{Cs}\ufffd]/u.test(text);
const hasControl = (text: string) => /\p{Cc}/u.test(text);

describe("laws of words", () => {
  const names = fc.oneof(exchanges, anyText.filter(wellFormed));

  it("a name and its word are each other's, and no two names share one", async () => {
    await fc.assert(
      fc.property(names, names, fc.constantFrom("queue", "exchange"), (one, other, what) => {
        const word = toWord(what, one);
        expect(toName(word)).toBe(one);
        expect(isWord(what, word)).toBe(one !== "");
        expect(word === toWord(what, other)).toBe(one === other);
      }),
      RUNS,
    );
  });

  it("a name that the specification allows is its own word, and no other", async () => {
    await fc.assert(
      fc.property(names, fc.constantFrom("queue", "exchange"), (name, what) => {
        if (checkName(what, name) === undefined) expect(toWord(what, name)).toBe(name);
        if (toWord(what, name) === name && name !== "" && name.length <= 128)
          expect(checkName(what, name)).toBeUndefined();
      }),
      RUNS,
    );
  });

  it("every name has a word up to 255 octets of it, without control characters", async () => {
    await fc.assert(
      fc.property(names, fc.constantFrom("queue", "exchange"), (name, what) => {
        const fits = name !== "" && !hasControl(name) && toWord(what, name).length <= 255;
        expect(checkWord(what, name) === undefined).toBe(fits);
      }),
      RUNS,
    );
  });
});

describe("laws", () => {
  it("theorem: some filter matches the subject exactly where AMQP's rule matches the key", async () => {
    let translated = 0;
    let matched = 0;
    await fc.assert(
      fc.property(kinds, exchanges, bindingKeys, keys, (kind, exchange, bindingKey, routingKey) => {
        const filters = toFilters(kind, exchange, bindingKey);
        const subject = toSubject(exchange, routingKey);
        if (isFault(subject)) throw new Error("a key was refused");
        if (isFault(filters)) return;
        const expected = keyMatches(kind, bindingKey, routingKey);
        expect(filters.some((filter) => matches(filter, subject))).toBe(expected);
        translated++;
        if (expected) matched++;
      }),
      { numRuns: 20_000 },
    );
    // The property must have been about something.
    expect(translated).toBeGreaterThan(5_000);
    expect(matched).toBeGreaterThan(1_000);
    expect(translated - matched).toBeGreaterThan(1_000);
  });

  it("theorem, converse: what is refused would need a filter that NATS has not", async () => {
    await fc.assert(
      fc.property(kinds, bindingKeys, (kind, bindingKey) => {
        const isRefused = kind === "topic" && bindingKey.split(".").slice(0, -1).includes("#");
        expect(isFault(toFilters(kind, "x", bindingKey))).toBe(isRefused);
      }),
      RUNS,
    );
  });

  it("total: every well-formed key has a subject, without control characters", async () => {
    await fc.assert(
      fc.property(fc.oneof(keys, anyText), (key) => {
        const subject = toSubject("x", key);
        expect(isFault(subject)).toBe(!wellFormed(key));
        if (!isFault(subject)) expect(hasControl(subject)).toBe(false);
      }),
      RUNS,
    );
  });

  it("plain: a key that the specification allows is its own spelling", async () => {
    await fc.assert(
      fc.property(fc.oneof(keys, anyText), (key) => {
        if (key === "" || checkRoutingKey(key) !== undefined) return;
        expect(toSubject("x", key)).toBe(`amqp.x.${key}`);
        for (const kind of ["direct", "topic"] as const) expect(toFilters(kind, "x", key)).toEqual([`amqp.x.${key}`]);
      }),
      RUNS,
    );
  });

  it("separation: a filter of one exchange matches no subject of another", async () => {
    await fc.assert(
      fc.property(kinds, exchanges, exchanges, bindingKeys, keys, (kind, bound, published, binding, key) => {
        const filters = toFilters(kind, bound, binding);
        const subject = toSubject(published, key);
        if (bound === published || isFault(filters) || isFault(subject)) return;
        expect(filters.some((filter) => matches(filter, subject))).toBe(false);
      }),
      RUNS,
    );
  });

  it("injectivity: two pairs of exchange and key share a subject only where they are the same pair", async () => {
    const pairs = fc.tuple(fc.oneof(exchanges, anyText), fc.oneof(keys, anyText));
    await fc.assert(
      fc.property(pairs, pairs, (one, other) => {
        const subject = toSubject(...one);
        if (isFault(subject)) return;
        expect(subject === toSubject(...other)).toBe(one[0] === other[0] && one[1] === other[1]);
      }),
      RUNS,
    );
  });

  it("inverse: fromSubject gives back what toSubject took", async () => {
    await fc.assert(
      fc.property(fc.oneof(exchanges, anyText), fc.oneof(keys, anyText), (exchange, routingKey) => {
        const subject = toSubject(exchange, routingKey);
        if (isFault(subject) || new TextEncoder().encode(routingKey).length > 255) return;
        expect(fromSubject(subject)).toEqual({ exchange, routingKey });
      }),
      RUNS,
    );
  });

  // What looks like an escape, and is none: octets that need no escaping, malformed UTF-8.
  const nativeWord = fc.constantFrom("a", "=41", "#41", "#FF", "=FF", "a#", "#20", "=20", "_");
  const native = fc.array(nativeWord, { minLength: 1, maxLength: 3 }).map((words) => words.join("."));

  it("other direction: a subject that is read as plain names is the same subject when it is published again", async () => {
    await fc.assert(
      fc.property(fc.oneof(anyText, literalKeys, native), (rest) => {
        const read = fromSubject(`amqp.${rest}`);
        if (read === undefined || checkRoutingKey(read.routingKey) !== undefined) return;
        if (read.exchange !== "" && checkName("exchange", read.exchange) !== undefined) return;
        expect(toSubject(read.exchange, read.routingKey)).toBe(`amqp.${rest}`);
      }),
      RUNS,
    );
  });

  it("encoding: a subject survives UTF-8, holds nothing that splits NATS's lines, and no empty word", async () => {
    await fc.assert(
      fc.property(fc.oneof(keys, anyText), (key) => {
        const subject = toSubject("x", key);
        if (isFault(subject)) return;
        expect(new TextDecoder("utf-8", { ignoreBOM: true }).decode(new TextEncoder().encode(subject))).toBe(subject);
        expect(subject).not.toMatch(/[\s\p{Cc}*>]|\.\.|\.$/u);
      }),
      RUNS,
    );
  });

  it("order: the filters of one binding are sorted, distinct and none a subset of another", async () => {
    await fc.assert(
      fc.property(kinds, exchanges, bindingKeys, (kind, exchange, bindingKey) => {
        const filters = toFilters(kind, exchange, bindingKey);
        if (isFault(filters)) return;
        expect(filters.every((filter, i) => i === 0 || (filters[i - 1] ?? "") < filter)).toBe(true);
        for (const a of filters) for (const b of filters) expect(isSubset(a, b)).toBe(a === b);
      }),
      RUNS,
    );
  });
});
