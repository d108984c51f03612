import { decodeProperties, encodeProperties } from "@amqp/codec";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { fromRequeuedCopy, toRequeuedCopy } from "../../src/management/requeued-copy.ts";

const text = (name: string, value = "v") => [name, { type: "longstr", value }] as const;
const headers = ["own", "CC", "x-delivery-count", "x-acquired-count"].map((name) => text(name));
const properties = encodeProperties({ userId: "ann", deliveryMode: 2, headers });
const original = { exchange: "x", routingKey: "k", properties, body: new Uint8Array(1) };

it("a requeued copy reaches only its queue, and keeps its first origin", () => {
  const copy = toRequeuedCopy(fake(original), "q");
  expect(copy).toMatchObject({ exchange: "", routingKey: "q", mandatory: true, body: original.body });
  const value = [text("exchange", "x"), text("routing-key", "k"), text("user-id", "ann"), text("CC")];
  expect(decodeProperties(copy.properties)).toEqual({
    deliveryMode: 2,
    headers: [text("own"), ["x-requeued-from", { type: "table", value }]],
  });
  expect(toRequeuedCopy(fake(copy), "q")).toEqual(copy);
  expect(fromRequeuedCopy(fake(copy))).toEqual({ ...copy, exchange: "x", routingKey: "k" });
  for (const other of [
    { ...copy, exchange: "dead" },
    { ...original, exchange: "" },
  ].map(fake<Parameters<typeof fromRequeuedCopy>[0]>))
    expect(fromRequeuedCopy(other)).toBe(other);
});
