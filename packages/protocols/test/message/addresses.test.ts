import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parseAddress, queueOf } from "../../src/message/addresses.ts";

describe("an address", () => {
  it.each([
    ["/queues/orders", { type: "queue", queue: "orders" }],
    ["/queues/a%2Fb%20c", { type: "queue", queue: "a/b c" }],
    ["/exchanges/e", { type: "exchange", exchange: "e", key: "" }],
    ["/exchanges/e/", { type: "exchange", exchange: "e", key: "" }],
    ["/exchanges/e/a.b%2Fc", { type: "exchange", exchange: "e", key: "a.b/c" }],
    ["/queue/orders", { type: "queue", queue: "orders", declares: true }],
    ["/management", { type: "management" }],
    ["orders", { type: "name", name: "orders" }],
    ["e/a/b", { type: "exchange", exchange: "e", key: "a/b" }],
  ])("%s is read", (address, expected) => {
    expect(parseAddress(address)).toEqual(expected);
  });

  it.each([
    "/queue/orders/more",
    "/queues",
    "/queues/",
    "/queues/a/b",
    "/exchanges/e/k/more",
    "/queues/%zz",
    "/exchanges/e/%",
    "",
    "/",
  ])("%s is refused with the forms that there are", (address) => {
    const error = { condition: "amqp:invalid-field", description: expect.stringContaining("/queues/<queue>") };
    expect(parseAddress(address)).toMatchObject(error);
  });

  it("of a queue names that queue, whatever its name", async () => {
    await fc.assert(
      fc.property(fc.string({ unit: "grapheme", minLength: 1 }), (queue) => {
        expect(queueOf(`/queues/${encodeURIComponent(queue)}`)).toBe(queue);
      }),
    );
  });
});
