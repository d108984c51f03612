// A backup omits no message, and a restore ends only when each replica has the data.

import { truncateSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { fake, real } from "@amqp/harness/fake.ts";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { describe, expect, it, vi } from "vitest";
import { readConsumers } from "../src/backup/consumer-states.ts";
import { restore } from "../src/backup/restore.ts";
import { encodeSnapshot } from "../src/backup/snapshot-format.ts";
import { StreamCopy } from "../src/backup/stream-copy.ts";

const { signal } = new AbortController();
const STATE = { messages: 2, bytes: 1, first_seq: 1, last_seq: 2 };
const FEWER = { state: { ...STATE, messages: 1 } };

it.for([
  [{}, FEWER, /1 messages are missing/],
  [{ max_age: 1 }, FEWER, /^complete/],
  [{ allow_msg_ttl: true }, FEWER, /^complete/],
  [{ num_replicas: 3 }, { cluster: { leader: "a", replicas: [{ current: true, lag: undefined }] } }, /behind/],
  [{ num_replicas: 2 }, { cluster: { leader: "a", replicas: [{ current: false, lag: undefined }] } }, /behind/],
  [{ num_replicas: 2 }, { cluster: { leader: "a", replicas: [{ current: true, lag: 1 }] } }, /behind/],
  [{ num_replicas: 2 }, { cluster: { replicas: [{ current: true, lag: undefined }], leader: undefined } }, /behind/],
] as const)("the restore of a stream with %j that reports %j", async ([config, info, expected]) => {
  const stream = { find: async () => ({ state: STATE, cluster: undefined, ...info }), delete: async () => undefined };
  const api = {
    server: { version: "" },
    requests: {
      account: async () => ({ limits: { max_consumers: undefined, max_bytes_required: undefined }, tiers: undefined }),
    },
    stream: () => stream,
    consumers: async () => [],
    beginRestore: vi.fn(),
    upload: vi.fn(),
    update: vi.fn(),
  };
  const progress = (waitingFor: string): never => {
    throw new Error(waitingFor);
  };
  const streams = [
    {
      config: {
        name: "AMQP",
        num_replicas: 1,
        metadata: undefined,
        allow_msg_ttl: undefined,
        max_age: undefined,
        ...config,
      },
      state: STATE,
      consumers: [],
    },
  ];
  const restoring = restore(
    fake({ api, progress, signal, stream: "AMQP", bucket: "amqp", folder: "" }),
    fake({ streams, profile: undefined, natsVersion: "" }),
    undefined,
  );
  expect(await restoring.then(() => "complete", String)).toMatch(expected);
});

it.for([
  [0, 9],
  [1, 3],
] as const)(
  "a backup of a consumer with %i unacknowledged messages continues above %i",
  async ([pending, position]) => {
    const consumer = {
      name: "q",
      delivered: { stream_seq: 9, consumer_seq: 0 },
      ack_floor: { stream_seq: 3, consumer_seq: 0 },
      num_ack_pending: pending,
      config: real({}),
    };
    const job = { bucket: "amqp", api: { durableConsumers: async () => [consumer] } };
    const consumers = await readConsumers(fake(job), fake({ name: "AMQP" }));
    const chunks: Uint8Array[] = [];
    for await (const chunk of encodeSnapshot(STATE, consumers, Readable.from([]))) chunks.push(chunk);
    expect(Buffer.concat(chunks).toString()).toContain(
      JSON.stringify({
        delivered: { consumer_seq: 0, stream_seq: position },
        ack_floor: { consumer_seq: 0, stream_seq: position },
      }),
    );
  },
);

describe("the copy of a running stream", () => {
  /** Each batch has one message and claims to be the last, as a lagging replica's does. */
  function copyOf(config: object = {}, created = "first") {
    const listed = {
      created: "first",
      config: {
        name: "S",
        allow_direct: true,
        max_msgs_per_subject: undefined,
        max_bytes: undefined,
        max_msgs: undefined,
        ...config,
      },
      state: { ...STATE, last_seq: 1 },
    };
    const message = { subject: "s", time: 1n, headers: Buffer.of(), body: Buffer.of(1) };
    const readBatch = async (_: string, after: number) => ({
      messages: [{ ...message, sequence: after + 1 }],
      isLast: true,
    });
    const api = { stream: () => ({ find: async () => ({ ...listed, created, state: STATE }) }), readBatch };
    const folder = temporaryFolder("copy");
    return { folder, copy: new StreamCopy(fake({ api, folder, signal, progress: vi.fn() }), fake(listed)) };
  }

  it.for([
    [{}, { state: { messages: 2 } }],
    [{ max_msgs: 1, max_bytes: 1 }, { config: { max_msgs: 2, max_bytes: 64 } }],
    [{ max_msgs_per_subject: 1 }, { state: { messages: 1 } }],
  ] as const)("with %j is archived with %j", async ([config, expected]) => {
    const { copy } = copyOf(config);
    expect(await copy.catchUp()).toBe(true);
    expect(await copy.archive()).toMatchObject(expected);
  });

  it("does not continue in a stream that has replaced it", async () => {
    expect(await copyOf({}, "second").copy.catchUp()).toBe(false);
  });

  it("fails if its temporary file was cut short", async () => {
    const { copy, folder } = copyOf();
    await copy.catchUp();
    truncateSync(join(folder, "S.spool"), 1);
    await expect(copy.archive()).rejects.toThrow("is truncated");
  });
});
