// The definitions of shovels for events, and the id that an inlet adds.
import { decodeProperties, NO_PROPERTIES } from "@amqp/codec";
import { fake, quietLog } from "@amqp/harness/fake.ts";
import type { DeliveryReceiver, RelayedMessage } from "@amqp/protocols";
import { expect, it, vi } from "vitest";
import { parseEvents } from "../src/shovels/events/definition.ts";
import { inletRoute } from "../src/shovels/inlet-route.ts";

const FROM_NATS = {
  "nats-mode": "events",
  "src-protocol": "nats",
  "src-subject": "shop.>",
  "dest-uri": "amqp://",
  "dest-exchange": "shop",
};
const TO_NATS = {
  "nats-mode": "events",
  "src-uri": "amqp://",
  "src-queue": "out",
  "dest-protocol": "nats",
  "dest-subject": "shop.>",
};

it.each([
  [{ ...FROM_NATS, "nats-mode": "event" }, 'nats-mode must be "events", or absent for calls'],
  [{ ...FROM_NATS, "dest-exchange": undefined }, "dest-queue or dest-exchange is missing"],
  [{ ...FROM_NATS, "dest-queue": "q" }, "are both set"],
  [{ ...FROM_NATS, "src-subject": "amqp.>" }, "src-subject cannot begin with amqp"],
  [{ ...FROM_NATS, "src-subject": ">" }, "cannot begin with a wildcard, unless the shovel has src-stream"],
  [{ ...FROM_NATS, "src-subject": "*.paid" }, "cannot begin with a wildcard"],
  [{ ...FROM_NATS, "src-subject": "$KV.*.users" }, "cannot begin with $KV"],
  [{ ...FROM_NATS, "src-subject": "_INBOX.*" }, "cannot begin with _"],
  [{ ...FROM_NATS, "src-subject": "shop.>.paid" }, "must be a NATS subject"],
  [{ ...FROM_NATS, "src-subject": "shop.e*" }, "must be a NATS subject"],
  [{ ...FROM_NATS, "dest-uri": "amqp://other" }, "the AMQP end of an event is on this broker"],
  [{ ...FROM_NATS, "reply-queue": "r" }, '"reply-queue" is not a key of a shovel for events from NATS'],
  [{ ...FROM_NATS, "src-prefetch-count": 1 }, "is not a key"],
  [{ ...FROM_NATS, "dest-publish-properties": { colour: "red" } }, "'colour' is not a message property"],
  [{ ...FROM_NATS, "dest-publish-properties": { expiration: "soon" } }, "expiration must be a number"],
  [{ ...FROM_NATS, "dest-publish-properties": { priority: "3" } }, "priority must be a number"],
  [{ ...TO_NATS, "src-queue": undefined }, "src-queue or src-exchange is missing"],
  [{ ...TO_NATS, "src-exchange": "" }, "cannot be the default exchange"],
  [{ ...TO_NATS, "src-exchange-key": "#" }, "src-exchange-key needs src-exchange"],
  [{ ...TO_NATS, "dest-subject": "$JS.API.>" }, "dest-subject cannot begin with $JS"],
  [{ ...TO_NATS, "dest-subject": "shop.*.paid" }, "without wildcards"],
  [{ ...TO_NATS, "ack-mode": "on-confirm" }, 'ack-mode must be "no-ack"'],
  [{ ...TO_NATS, "call-timeout": 1 }, '"call-timeout" is not a key of a shovel for events to NATS'],
])("refuses %j", (value, reason) => {
  expect(() => parseEvents(value)).toThrow(reason);
});

/** The id that a newly started inlet gives the stored message with this sequence. */
async function addedId(sequence: number): Promise<string | undefined> {
  const options = { log: quietLog, openAmqp: vi.fn(), isForwarded: vi.fn() };
  const route = inletRoute({ vhost: "/", name: "in", exchange: "x" }, fake(options));
  const stored = {
    sequence,
    time: 1,
    routingKey: "",
    format: "amqp-0-9-1",
    properties: NO_PROPERTIES,
    body: Buffer.of(),
  } as const;
  const source = {
    checkMessage: () => undefined,
    subscribe: async (_queue: string, _prefetch: number, receiver: DeliveryReceiver) =>
      receiver.deliver(fake(stored), vi.fn(), vi.fn()),
  };
  const messages: RelayedMessage[] = [];
  await route.consume(fake(source), fake({ deliver: (message: RelayedMessage) => void messages.push(message) }));
  return decodeProperties(messages[0]?.properties ?? NO_PROPERTIES).messageId;
}

it("an inlet gives a repeated message the same id, and another message another", async () => {
  const id = await addedId(7);
  expect(await addedId(7)).toBe(id);
  expect(await addedId(8)).not.toBe(id);
});
