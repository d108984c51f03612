// The x- arguments: what is accepted, what is refused by its name, and the form in which declarations are compared.
import { type FieldTable, type FieldValue, fromPlain } from "@amqp/codec";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { consumerArguments, exchangeArguments, queueArguments } from "../../src/arguments/arguments.ts";
import { canonical } from "../../src/arguments/canonical.ts";

const longstr = (value: string): FieldValue => ({ type: "longstr", value });
const whole = fc.integer({ min: -128, max: 127 });
const value: fc.Arbitrary<FieldValue> = fc.oneof(
  fc.string().map(longstr),
  whole.map((value): FieldValue => ({ type: "int32", value })),
  fc.boolean().map((value): FieldValue => ({ type: "bool", value })),
  fc.constant<FieldValue>({ type: "void", value: null }),
  fc.array(fc.string().map(longstr), { maxLength: 3 }).map((value): FieldValue => ({ type: "array", value })),
);
const table: fc.Arbitrary<FieldTable> = fc.uniqueArray(fc.tuple(fc.string(), value), {
  selector: ([name]) => name,
  maxLength: 6,
});

describe("canonical", () => {
  it("law: the order of entries does not matter", async () => {
    await fc.assert(
      fc.property(table, fc.nat(), (entries, turn) => {
        const at = entries.length === 0 ? 0 : turn % entries.length;
        expect(canonical([...entries.slice(at), ...entries.slice(0, at)].reverse())).toBe(canonical(entries));
      }),
    );
  });

  it("law: the width of an integer does not matter, its value does", async () => {
    await fc.assert(
      fc.property(whole, whole, (a, b) => {
        const as = (type: "int8" | "int32", value: number): string => canonical([["n", { type, value }]]);
        expect(as("int8", a)).toBe(canonical([["n", { type: "int64", value: BigInt(a) }]]));
        expect(as("int8", a) === as("int32", b)).toBe(a === b);
      }),
    );
  });

  it("law: tables that differ in a name or a value differ", async () => {
    await fc.assert(
      fc.property(table, fc.string(), fc.string(), (entries, name, text) => {
        const without = entries.filter(([key]) => key !== name);
        expect(canonical([...without, [name, longstr(text)]])).not.toBe(canonical(without));
        expect(canonical([...without, [name, longstr(text)]])).not.toBe(
          canonical([...without, [name, longstr(`${text}!`)]]),
        );
      }),
    );
  });

  it("is empty for an empty table", () => {
    expect(canonical([])).toBe("");
  });
});

describe("queueArguments", () => {
  it("refuses a key for dead letters that no message can have", () => {
    const table: FieldTable = [
      ["x-dead-letter-exchange", longstr("x")],
      ["x-dead-letter-routing-key", longstr("é".repeat(128))],
    ];
    expect(queueArguments("q", table)).toMatchObject({ code: 406 });
  });

  it("takes x-queue-type classic and quorum, and classic where it is absent", () => {
    expect(queueArguments("q", [])).toEqual({ type: "classic", canonical: "" });
    expect(queueArguments("q", [["x-queue-type", longstr("classic")]])).toEqual({ type: "classic", canonical: "" });
    expect(queueArguments("q", [["x-queue-type", longstr("quorum")]])).toEqual({ type: "quorum", canonical: "" });
    expect(queueArguments("q", [["x-queue-type", longstr("stream")]])).toMatchObject({ code: 540 });
    expect(queueArguments("q", [["x-queue-type", longstr("lazy")]])).toMatchObject({
      code: 406,
      text: `invalid arg 'x-queue-type' for queue 'q' in vhost '/': "unsupported queue type 'lazy'"`,
    });
    expect(queueArguments("q", [["x-queue-type", { type: "int32", value: 1 }]])).toMatchObject({ code: 406 });
  });

  it.each(["x-max-length", "x-max-length-bytes", "x-overflow", "x-max-priority", "x-foo"])(
    "refuses %s by its name",
    (name) => {
      const refusal = queueArguments("q", [[name, { type: "int32", value: 1 }]]);
      expect(refusal).toMatchObject({ code: 540, scope: "channel" });
      expect(refusal).toHaveProperty("text", expect.stringContaining(name));
    },
  );

  it("reads what a queue is asked to do", () => {
    const table = fromPlain({
      "x-message-ttl": 100,
      "x-expires": 2_000,
      "x-dead-letter-exchange": "dead.letters",
      "x-dead-letter-routing-key": "k",
      "x-single-active-consumer": true,
    });
    expect(queueArguments("q", table)).toMatchObject({
      policy: { ttl: 100, expires: 2_000, deadLetter: { exchange: "dead=2Eletters", key: "k" }, isSingleActive: true },
    });
    const limit = fromPlain({ "x-delivery-limit": 3 });
    expect(queueArguments("q", limit)).toMatchObject({ code: 406 });
    const quorum = fromPlain({ "x-queue-type": "quorum", "x-delivery-limit": 3 });
    expect(queueArguments("q", quorum)).toMatchObject({ type: "quorum", policy: { deliveryLimit: 3 } });
    const unlimited = queueArguments("q", fromPlain({ "x-queue-type": "quorum", "x-delivery-limit": -1 }));
    expect(unlimited).toMatchObject({ type: "quorum", policy: undefined });
  });

  it("does not compare a client's own notes, and compares placement", () => {
    expect(queueArguments("q", [["owner", longstr("me")]])).toEqual({ type: "classic", canonical: "" });
    const lazy = queueArguments("q", [["x-queue-mode", longstr("lazy")]]);
    expect(lazy).toHaveProperty("canonical", expect.stringContaining("lazy"));
  });
});

describe("arguments of exchanges and consumers", () => {
  it("refuses what would change behaviour", () => {
    expect(exchangeArguments({ name: "x", kind: "direct" }, [["x-delayed-type", longstr("direct")]])).toMatchObject({
      code: 540,
    });
    expect(exchangeArguments({ name: "x", kind: "direct" }, [["note", longstr("n")]])).toEqual({
      alternate: undefined,
      canonical: "",
    });
    const alternate = exchangeArguments({ name: "x", kind: "direct" }, [["alternate-exchange", longstr("ae")]]);
    expect(alternate).toEqual({ alternate: "ae", canonical: expect.stringContaining("ae") });
    expect(consumerArguments("q", [["x-stream-offset", longstr("first")]])).toMatchObject({ code: 540 });
    expect(consumerArguments("q", [["x-priority", { type: "int32", value: -3 }]])).toEqual({ priority: -3 });
    expect(consumerArguments("q", [["x-priority", longstr("3")]])).toMatchObject({
      code: 406,
      text: `invalid arg 'x-priority' for queue 'q' in vhost '/': "expected integer, got longstr"`,
    });
    expect(consumerArguments("q", [["x-cancel-on-ha-failover", { type: "bool", value: true }]])).toEqual({
      priority: 0,
    });
  });
});
