// A backup or restore fails if NATS leaves out a part of the stream.

import { Readable } from "node:stream";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { Snapshots } from "../src/stream/snapshots.ts";

const snapshotsOn = (connection: object) =>
  new Snapshots(fake({ info: { max_payload: 9 }, ...{ options: undefined }, ...connection }), undefined);
const chunk = (index: number) => ({ data: Buffer.of(index), reply: `ack.${index}`, respond: vi.fn() });
const end = (code: number) => ({ data: Buffer.of(), headers: { code, description: undefined } });

it.for([
  ["is complete", [chunk(1), chunk(2), end(204)], /^2 chunks/],
  ["lacks a chunk", [chunk(1), chunk(3), end(204)], /did not arrive/],
  ["lacks its end", [chunk(1)], /did not arrive/],
  ["is cancelled", [chunk(1), end(408)], /NATS ended/],
] as const)("a snapshot that %s", async ([, messages, expected]) => {
  const snapshots = snapshotsOn({ subscribe: () => messages });
  vi.spyOn(snapshots.requests, "write").mockResolvedValue({});
  const { chunks } = await snapshots.snapshot("S", /* withConsumers */ true);
  expect(
    await Readable.from(chunks)
      .toArray()
      .then(({ length }) => `${length} chunks`, String),
  ).toMatch(expected);
});

it.for([[["-ERR no room", ""]], [["", '{"error":{"description":"no room"}}']]] as const)(
  "an upload fails with the answers %j",
  async ([answers]) => {
    const replies = answers.map((text) => ({ string: () => text }));
    await expect(
      snapshotsOn({ request: async () => replies.shift() }).upload("restore", Readable.from([Buffer.of(1)])),
    ).rejects.toThrow("no room");
  },
);

it("a message that NATS cannot read is not taken for the end of the stream", async () => {
  const snapshots = snapshotsOn({});
  vi.spyOn(snapshots.requests, "readMessage")
    .mockResolvedValueOnce(undefined)
    .mockResolvedValue(fake({ seq: 5 }));
  await expect(snapshots.readNext("S", 4, 5)).rejects.toThrow("cannot read S");
});

it("a silent consumer is not left out", async () => {
  const snapshots = snapshotsOn({});
  vi.spyOn(snapshots, "stream").mockReturnValue(
    fake({
      consumers: { listInfos: async () => ({ infos: [], missing: ["q"] }) },
    }),
  );
  await expect(snapshots.consumers("S")).rejects.toThrow("does not answer");
});
