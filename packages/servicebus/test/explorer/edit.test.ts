import type { JsonObject } from "@amqp/protocols/shared";
import { expect, it } from "vitest";
import { applyEdit } from "../../src/explorer/edit.ts";
import { MAX_HEADER_TTL_MS, readMessage } from "../../src/message.ts";
import { fromRest, toRest } from "../../src/rest/message.ts";

const brokerProperties = { MessageId: "m", SessionId: "s", PartitionKey: "s", TimeToLive: 60 };
const original = fromRest(
  { body: Buffer.from("old"), brokerProperties, userProperties: new Map([["at", new Date(0)]]) },
  0,
);
const edit = (properties: JsonObject, body?: Uint8Array) => applyEdit(readMessage(original), {}, { properties, body });

it.for<[JsonObject, string]>([
  [{ delivery_count: "1" }, "cannot be edited"],
  [{ subject: 1 }, "must be a string"],
  [{ session_id: "other" }, "must be equal"],
  [{ partition_key: "other" }, "must be equal"],
  [{ session_id: "s".repeat(129), partition_key: null }, "128"],
  [{ time_to_live: 0 }, "positive"],
  [{ headers: { list: [] } }, "string, number or boolean"],
])("refuses the edit %j", ([properties, cause]) => {
  expect(() => edit(properties)).toThrow(cause);
});

it.for<[number, number]>([
  [0.0001, 1],
  [2, 2_000],
  [1e7, MAX_HEADER_TTL_MS],
])("a time to live of %d seconds starts with the edit", ([seconds, ttl]) => {
  const { header, properties } = edit({ time_to_live: seconds });
  expect(header?.ttl).toBe(ttl);
  expect(properties?.creationTime).toBeGreaterThan(0);
  expect(Number(properties?.absoluteExpiryTime) - Number(properties?.creationTime)).toBe(Math.ceil(seconds * 1_000));
});

it("an edit changes only what it names, and leaves the message an id", () => {
  const edited = edit(
    { time_to_live: null, message_id: null, headers: { at: new Date(5).toJSON() } },
    Buffer.from("new"),
  );
  const { body, userProperties } = toRest(edited, { isLocked: false });
  expect([Buffer.from(body).toString(), userProperties.get("at")]).toEqual(["new", new Date(5)]);
  expect(edited.header?.ttl ?? edited.properties?.absoluteExpiryTime).toBeUndefined();
  expect(edited.properties).toMatchObject({ groupId: "s", messageId: expect.stringMatching(/../) });
});
