// A backup beside a deposed leader, which finds none of the messages that its successor has stored.
import { fake } from "@amqp/harness/fake.ts";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { expect, it, vi } from "vitest";
import { StreamCopy } from "../src/backup/stream-copy.ts";

const { signal } = new AbortController();
const MESSAGE = { subject: "s", sequence: 1, time: 1n, headers: Buffer.of(), body: Buffer.of(1) };

it("a copy does not take a deposed leader's answer for the end of the stream", async () => {
  const listed = {
    created: "first",
    config: {
      name: "S",
      allow_direct: false,
      max_msgs_per_subject: undefined,
      max_bytes: undefined,
      max_msgs: undefined,
    },
    state: { messages: 1, bytes: 1, first_seq: 1, last_seq: 1 },
  };
  // The successor was elected a second ago, and first hears from its predecessor before the second reading.
  let readings = 0;
  const isDeposedAnswering = (): boolean => readings < 2;
  const find = async () => {
    readings++;
    const replicas = [{ active: 1 }, { active: isDeposedAnswering() ? 0 : 1 }];
    return { ...listed, ts: new Date(1_000).toJSON(), cluster: { leader_since: new Date(0).toJSON(), replicas } };
  };
  const api = { stream: () => ({ find }), readNext: async () => (isDeposedAnswering() ? undefined : MESSAGE) };
  const copy = new StreamCopy(fake({ api, folder: temporaryFolder("copy"), signal, progress: vi.fn() }), fake(listed));
  await copy.catchUp();
  expect((await copy.archive()).state.messages, "the archived messages").toBe(1);
});
