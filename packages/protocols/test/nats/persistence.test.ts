// Which writes wait for the sync of their stream, and what a failed sync means for them.
import { encodeProperties } from "@amqp/codec";
import { encodeMessage, Message } from "@amqp/codec10";
import { LARGE_PAYLOADS, startNats } from "@amqp/harness/nats/server.ts";
import { backgroundFailures } from "@amqp/jetstream/util";
import { openBucket } from "@amqp/topology";
import * as fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { isTransientMessage, withSyncedWrites } from "../../../core/src/nats/persistence.ts";
import { bytes, NONE, Outcomes, open, until } from "../../../core/test/nats/harness.ts";
import { toStored } from "../../src/message/stored-message.ts";

const SUBJECT = "amqp._.q";
const PERSISTENT = encodeProperties({ deliveryMode: 2 });

async function start() {
  const server = await startNats(LARGE_PAYLOADS);
  const syncs: { resolve(): void; reject(error: Error): void }[] = [];
  const syncStream = (): Promise<void> => new Promise((resolve, reject) => syncs.push({ resolve, reject }));
  const opened = await open(server, { syncStream });
  onTestFinished(async () => {
    await opened.close();
    await server.stop();
  });
  return { ...opened, syncs };
}

it("answers a persistent message after the sync, and a transient one at once", async () => {
  const { js, syncs } = await start();
  const outcomes = new Outcomes();
  for (const [tag, properties] of [PERSISTENT, PERSISTENT, NONE].entries())
    js.publish(SUBJECT, properties, [bytes("x")], outcomes, tag);
  await until(() => outcomes.of.has(2));
  expect([...outcomes.of]).toEqual([[2, "stored"]]);
  syncs[0]?.resolve();
  syncs[1]?.reject(new Error("EIO"));
  await until(() => outcomes.of.size === 3);
  expect([outcomes.of.get(0), outcomes.of.get(1)]).toEqual(["stored", "unknown"]);
});

it("stores no persistent message while syncs fail, and counts the failures", async () => {
  const { js, syncs } = await start();
  const outcomes = new Outcomes();
  const failures = backgroundFailures()["disk-sync"] ?? 0;
  for (const [tag, works] of [false, false, true, true].entries()) {
    js.publish(SUBJECT, PERSISTENT, [bytes("x")], outcomes, tag);
    const sync = await until(() => syncs[tag] ?? false);
    if (works) sync.resolve();
    else sync.reject(new Error("EIO"));
    await until(() => outcomes.of.has(tag));
  }
  expect([...outcomes.of.values()]).toEqual(["unknown", "refused", "refused", "stored"]);
  expect(await js.lastSequence()).toBe(2);
  expect(backgroundFailures()["disk-sync"]).toBe(failures + 1);
});

it("does not report a transaction as stored if its sync fails", async () => {
  const { js, syncs } = await start();
  const committed = js.publishAll([{ subject: SUBJECT, properties: PERSISTENT, body: [bytes("x")] }]);
  await until(() => syncs.length === 1);
  syncs[0]?.reject(new Error("EIO"));
  expect(await committed).toBe("unknown");
});

it("syncs the records of durable queues and their bindings, but no leases and no transient queues", async () => {
  const { delivering } = await start();
  let syncs = 0;
  const bucket = withSyncedWrites(await openBucket(delivering, { provision: false }), async () => void syncs++);
  const isSynced = async (write: () => Promise<unknown>): Promise<boolean> => {
    const before = syncs;
    await write();
    return syncs > before;
  };
  const create = (key: string, record: object) => isSynced(() => bucket.create(key, bytes(JSON.stringify(record))));
  expect(await create("q.kept", { durable: true, exclusive: null })).toBe(true);
  expect(await create("b.kept.x.k", {})).toBe(true);
  const opening = { opening: true, closing: true };
  expect(await create("b.kept.x.first-step", { intervals: [{}, opening] })).toBe(false);
  expect(await create("b.kept.x.second-step", { intervals: [{ closing: true }, {}] })).toBe(true);
  expect(await create("q.brief", { durable: false, exclusive: null })).toBe(false);
  expect(await create("b.brief.x.k", {})).toBe(false);
  expect(await create("x.brief", {})).toBe(true);
  expect(await isSynced(() => bucket.refresh("r.one", bytes("{}"), 0, 3_000))).toBe(false);
  expect(await isSynced(async () => bucket.remove("q.brief", (await bucket.read("q.brief")).revision))).toBe(false);
  expect(await create("q.brief", { durable: true, exclusive: null })).toBe(true);
});

it("reads the durability of any AMQP 1.0 header", async () => {
  const header = fc.record({ durable: fc.boolean(), priority: fc.nat(9), ttl: fc.nat() }, { requiredKeys: [] });
  await fc.assert(
    fc.property(fc.option(header, { nil: undefined }), (fields) => {
      const { head } = toStored(new Message(encodeMessage({ ...(fields && { header: fields }), body: bytes("x") })));
      expect(isTransientMessage({ properties: head, format: "amqp-1.0" })).toBe(fields?.durable !== true);
    }),
  );
});
