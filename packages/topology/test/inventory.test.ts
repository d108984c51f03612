// A sweep hides each record that its inventory omits, so the inventory must be complete.

import { fake } from "@amqp/harness/fake.ts";
import { headers } from "@nats-io/transport-node";
import { expect, it, vi } from "vitest";
import { encodeManifest, Manifest } from "../src/nats/manifest.ts";
import { takeInventory } from "../src/nats/sweep.ts";

/** Takes the inventory up to revision 4 of a bucket with `messages` keys, of which the server lists five. */
function inventory(messages: number) {
  const deleted = headers();
  deleted.set("KV-Operation", "DEL");
  const listed = [
    { subject: "hidden" },
    { subject: "live" },
    { subject: "deleted", headers: deleted },
    { subject: "q.*", headers: deleted },
    { subject: "newer" },
  ];
  const subscribe = vi.fn().mockReturnValue({ unsubscribe: vi.fn() });
  const put = async () => {
    for (const [index, message] of listed.entries())
      subscribe.mock.lastCall?.[1].callback(null, {
        ...message,
        reply: `$JS.ACK.KV_b.watch.1.${index + 1}.${index + 1}.1000000000.0`,
      });
    return {};
  };
  const connection = {
    options: { inboxPrefix: undefined },
    subscribe,
    isClosed: () => false,
    status: () => Object.assign((async function* () {})(), { stop: vi.fn() }),
    closed: () => new Promise<never>(vi.fn()),
  };
  const bucket = {
    connection,
    consumers: { put, delete: async () => true },
    prefix: "",
    created: vi.fn(),
    prepare: vi.fn(),
    lastRevision: async () => 5,
    holdsAbove: async () => false,
  };
  const previous = new Manifest({ value: encodeManifest(1, [], 0), revision: 2 });
  return takeInventory(fake(bucket), previous, async () => fake({ state: { last_seq: 4, messages } }));
}

it("lists deleted and hidden keys for removal, but no live key and no wildcard", async () => {
  expect(await inventory(5)).toMatchObject({ upTo: 4, live: [2], obsolete: [{ key: "hidden" }, { key: "deleted" }] });
});

it("fails if the server leaves out a key", async () => {
  await expect(inventory(6)).rejects.toThrow("listed 5 of the bucket's 6 keys");
});
