// Each reader that uses direct gets, beside a mirror that has kept deleted messages and lacks others.

import { startBehindLeaf } from "@amqp/harness/nats/leaf.ts";
import { until } from "@amqp/harness/patience.ts";
import { Browser, clientRequests, Snapshots, StreamRequests } from "@amqp/jetstream/internal";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { headers, type NatsConnection } from "@nats-io/transport-node";
import { afterAll, beforeAll, expect, it } from "vitest";

/** The mirror answers half of the requests. */
const ROUNDS = { repeats: 20 };
/** In base64, it exceeds the leaf node's max_payload. */
const LARGE_BYTES = 900_000;
let site: Awaited<ReturnType<typeof startBehindLeaf>>;
let client: NatsConnection;
let stream: StreamRequests;

// The stream has the sequences 2, 3 and 4, and its mirror 1 and 3.
beforeAll(async () => {
  site = await startBehindLeaf();
  const hub = await site.hub.connect();
  const { streams } = await jetstreamManager(hub);
  await streams.add({ name: "S", subjects: ["s.*"], allow_direct: true });
  await streams.add({ name: "COPY", mirror: { name: "S", filter_subject: "s.copied" } });
  const republished = headers();
  republished.set("Nats-Stream", "S");
  republished.set("Nats-Sequence", "99");
  for (const key of ["copied", "own", "copied"])
    await jetstream(hub).publish(`s.${key}`, key, { headers: republished });
  await jetstream(hub).publish("s.large", new Uint8Array(LARGE_BYTES));
  await until(async () => (await streams.info("COPY")).state.messages === 2);
  await streams.deleteMessage("S", 1);
  client = await site.leaf.connect();
  stream = new StreamRequests(clientRequests(client, { domain: "hub", timeout: 30_000 }), "S");
});
afterAll(() => site.stop());

it("single reads return what the stream holds", ROUNDS, async () => {
  expect(await stream.get({ seq: 1 })).toBeUndefined();
  expect(await stream.get({ last_by_subj: "s.own" })).toMatchObject({ sequence: 2 });
  expect(await stream.nextAbove(">", 1)).toBe(2);
});

it("a large message that the mirror lacks crosses the leaf node", ROUNDS, async () => {
  expect((await stream.get({ seq: 4 }))?.payload.length).toBe(LARGE_BYTES);
});

it("a browser sees the stream's messages and deletions", ROUNDS, async () => {
  const browser = new Browser(stream);
  expect((await browser.browse(">", 1, 10)).map(({ sequence }) => sequence)).toEqual([2, 3, 4]);
  expect(await browser.isDeleted(1)).toBe(true);
});

it("a message that only the mirror lacks does not count as deleted", async () => {
  expect(await new Browser(stream).isDeleted(2)).toBe(false);
});

it("a backup reads the stream's messages", ROUNDS, async () => {
  const snapshots = new Snapshots(client, "hub");
  const { messages } = await until(async () => (await snapshots.readBatch("S", 0)) ?? false);
  expect(messages.map(({ sequence }) => sequence)).toEqual([2, 3, 4]);
});
