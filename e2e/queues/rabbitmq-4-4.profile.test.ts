// The arguments and policy keys that RabbitMQ 4.3 and 4.4 have added, on two gateways.
import { describe, expect, it } from "vitest";
import { consume } from "../harness/amqplib/consumer.ts";
import { send } from "../harness/amqplib/session.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";

const { open, http } = twoGateways(bootGateway);

const asStream = (more: object) => ({ arguments: { "x-queue-type": "stream", ...more } });
const startingAt = (offset: unknown) => asStream({ "x-stream-initial-offset": offset });

it.for([
  ["consumer-disconnected-timeout", 30_000],
  ["member-placement-tag", "zone"],
] as const)("a policy may have the key %s", async ([key, value]) => {
  const policy = { pattern: "^none$", definition: { [key]: value } };
  expect(await http().ask("PUT", `policies/%2F/${key}`, policy)).toMatchObject({ status: 201 });
});

it("a stream queue can be declared again with the same age in another unit", async () => {
  await (await open(0)).assertQueue("aged", asStream({ "x-max-age": "1D" }));
  const channel = await open(1);
  await channel.assertQueue("aged", asStream({ "x-max-age": "24h" }));
  await expect(channel.assertQueue("aged", asStream({ "x-max-age": "25h" }))).rejects.toThrow(
    /received '25h' but current is '1D'/,
  );
});

describe("x-stream-initial-offset", () => {
  it.for([
    ["first", [1000, 1001, 1002]],
    [5, [1000, 1001, 1002]],
    [1001, [1001, 1002]],
    ["last", [1002]],
  ] as const)("a consumer from %s gets the offsets %j", async ([start, offsets]) => {
    const [publisher, channel, queue] = [await open(0), await open(1), `from-${start}`];
    await publisher.assertQueue(queue, startingAt(1000));
    await send(publisher, queue, "a", "b", "c");
    await channel.prefetch(10);
    const { messages, received } = await consume(channel, queue, { arguments: { "x-stream-offset": start } });
    await send(publisher, queue, "d");
    await received(1);
    expect(messages[0]?.properties.headers?.["x-stream-offset"]).toBe(offsets[0]);
    await received(offsets.length + 1);
    expect(messages.map(({ properties }) => properties.headers?.["x-stream-offset"])).toEqual([...offsets, 1003]);
  });

  it.for([
    ["another value", "fixed", startingAt(8), /inequivalent arg 'x-stream-initial-offset'/],
    ["a negative value", "negative", startingAt(-1), /value_negative/],
    ["a text", "text", startingAt("7"), /unacceptable_type/],
    ["a value above 2^52", "huge", startingAt({ "!": "long", value: 2n ** 60n }), /value_too_large/],
    ["a classic queue", "classic", { arguments: { "x-stream-initial-offset": 7 } }, /only a stream queue/],
  ] as const)("refuses %s", async ([, queue, options, cause]) => {
    await (await open(0)).assertQueue("fixed", startingAt(7));
    await expect((await open(1)).assertQueue(queue, options)).rejects.toThrow(cause);
  });
});

describe("x-name-prefix", () => {
  const prefixed = (prefix: unknown) => ({ arguments: { "x-name-prefix": prefix } });

  it.for([
    ["billing.replies", /^billing\.replies-[\w-]{22}$/],
    ["line\r\nbreak", /^linebreak-[\w-]{22}$/],
    ["", /^amq\.gen-/],
    [7, /^amq\.gen-/],
  ] as const)("%j gives a name like %s, and is not stored", async ([prefix, name]) => {
    const { queue } = await (await open(1)).assertQueue("", prefixed(prefix));
    expect(queue).toMatch(name);
    await (await open(0)).checkQueue(queue);
    expect((await http().get(`queues/%2F/${queue}`)).arguments).toEqual({ "x-queue-type": "classic" });
  });

  it.for([
    ["é".repeat(33), /406.*x-name-prefix.*64 bytes/],
    ["tab\t", /406.*control/],
  ] as const)("refuses %j, unless the queue has a name", async ([prefix, cause]) => {
    await (await open()).assertQueue("named", prefixed(prefix));
    await expect((await open()).assertQueue("", prefixed(prefix))).rejects.toThrow(cause);
  });
});
