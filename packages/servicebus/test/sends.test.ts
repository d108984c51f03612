// A send is accepted only when all its copies are stored, and a write in doubt is never repeated.

import { setImmediate as nextTurn } from "node:timers/promises";
import { fake, real } from "@amqp/harness/fake.ts";
import { Code } from "@amqp/jetstream";
import { expect, it, vi } from "vitest";
import { TopicExchanges } from "../src/exchanges.ts";
import { Publisher } from "../src/links/publisher.ts";
import { EntityTransactions, inEither } from "../src/links/transactions.ts";
import { Batches } from "../src/nats/batches.ts";
import { QuotaError } from "../src/nats/quota.ts";

/** A message with an empty data section. */
const MESSAGE = Buffer.of(0, 0x53, 0x75, 0xa0, 0);
const COPY = real({ subject: "copy", payload: MESSAGE });
const fail = (): Promise<never> => Promise.reject(new Error("away"));
const TIMEOUT = { type: "rejected", error: { condition: "com.microsoft:timeout" } };

it.for([
  ["its copies are stored", 2, {}, true, { type: "accepted" }],
  ["its only copy is unanswered", 1, {}, true, TIMEOUT],
  ["its batch fails", 2, { append: fail }, true, TIMEOUT],
  ["the entities cannot be read", 2, { catchUp: fail }, true, TIMEOUT],
  ["its entity is no longer served", 2, {}, false, TIMEOUT],
  [
    "the storage is full",
    2,
    { append: () => Promise.reject(new QuotaError("full")) },
    true,
    { error: { description: "full" } },
  ],
] as const)("a send when %s", async ([, copies, faults, isServed, state]) => {
  const publish = vi.fn().mockImplementation((_subject, _payload, sink, tag) => sink.published(tag, "unknown"));
  const store = { publish, catchUp: async () => undefined, append: async () => 1, tier: undefined, ...faults };
  const target = {
    refuses: vi.fn(),
    copies: () => Array(copies).fill(COPY),
    name: "",
    maxMessageSize: 1e6,
    via: undefined,
    duplicates: undefined,
  };
  const connection = {
    traffic: { received: 0, routed: 0, unroutableDropped: 0, receivedConfirm: 0, confirmed: 0 },
    input: { hold: () => vi.fn() },
    finish: vi.fn(),
    described: vi.fn(),
    broke: vi.fn(),
    publishBlocked: vi.fn(),
  };
  const entity = { isServed: () => isServed, onUsed: vi.fn() };
  const publisher = new Publisher(fake({ session: {} }), fake(target), fake(store), fake({}), fake(connection), entity);
  const settle = vi.fn();
  publisher.delivery(
    fake({
      message: MESSAGE,
      size: MESSAGE.length,
      messageFormat: 0,
      link: { peer: undefined },
      settle,
      state: undefined,
      settled: false,
    }),
  );
  await nextTurn();
  expect(settle.mock.calls).toMatchObject([[state]]);
});

const CONFLICT = { outcome: "refused", error: { code: Code.wrongSequence, description: "wrong last sequence: 1" } };
const IN_DOUBT = { reason: { timeout: true } };

it.for([
  ["it is stored", [{ sequence: 2 }], {}, [{ value: 1 }, { value: 2 }]],
  ["it is unanswered", [{ outcome: "unknown" }], {}, [IN_DOUBT, IN_DOUBT]],
  [
    "only its repeat is refused",
    [{ outcome: "unknown", error: { code: Code.clusterNoLeader, description: undefined } }],
    {},
    [IN_DOUBT, IN_DOUBT],
  ],
  ["one conflicts", [CONFLICT, { sequence: 1 }, CONFLICT], {}, [{ value: 1 }, { value: undefined }]],
  ["one's client has left", [{ sequence: 1 }], { signal: AbortSignal.abort() }, [{ value: 1 }, { status: "rejected" }]],
] as const)("two writes share a batch, and %s", async ([, answers, terms, results]) => {
  const write = vi.fn();
  for (const answer of answers)
    write.mockResolvedValueOnce({
      outcome: "stored",
      sequence: undefined,
      error: undefined,
      subject: undefined,
      ...answer,
    });
  const stream = {
    onElected: vi.fn(),
    space: { settings: { num_replicas: undefined } },
    requests: { isClustered: false },
    mayDrop: false,
  };
  const batches = new Batches(
    fake({
      stream,
      writer: { write },
      connection: { isUp: true, follow: vi.fn() },
      knowsLocks: () => true,
      headersFor: vi.fn(),
      timeout: 30_000,
    }),
  );
  expect(
    await Promise.allSettled([{}, terms].map((each) => batches.append([COPY], { kind: "send", ...each }))),
  ).toMatchObject(results);
  expect(write).toHaveBeenCalledTimes(answers.length);
});

it.for([
  ["complete", async (): Promise<number> => 1],
  ["release", fail],
] as const)("a message from an exchange is completed only if its topic has the copy: %s", async ([outcome, append]) => {
  const options = {
    virtualHost: { openClient: vi.fn(), closeClient: vi.fn() },
    entities: {
      find: () => ({
        target: { copies: () => [COPY], via: undefined, duplicates: undefined },
        queue: undefined,
        links: { touch: vi.fn() },
      }),
    },
    store: { catchUp: vi.fn(), append, largest: 1e6, root: "sb" },
    log: { debug: vi.fn() },
  };
  const exchanges = new TopicExchanges(fake(options));
  const settle = vi.fn();
  exchanges.deliver(
    fake({
      exchange: "t",
      routingKey: "key",
      format: "amqp-0-9-1",
      properties: Buffer.of(0, 0),
      body: Buffer.of(),
      settle,
      sequence: 0,
      time: 0,
      deliveryCount: 0,
      redelivered: false,
      isDeadLetter: undefined,
      formerFailures: undefined,
    }),
  );
  await exchanges.close();
  expect(settle.mock.calls).toEqual([[outcome]]);
});

it.for([
  [["entities"], "commit", true],
  [["queues"], "commit", true],
  [["entities", "queues"], "commit", false],
  [["entities"], "fail", false],
  [["queues"], "fail", false],
  [["entities"], "abandon", false],
  [["queues"], "abandon", false],
] as const)("a transaction over %j is stored after '%s': %s", async ([used, end, isStored]) => {
  const commit = vi.fn().mockResolvedValue("stored");
  const parts = {
    entities: new EntityTransactions(commit, vi.fn(), () => false),
    queues: new EntityTransactions(commit, vi.fn(), () => false),
  };
  // Cast: a second set of entities stands for the queues, whose transactions differ only in their messages.
  const both = inEither(parts.entities, parts.queues as never);
  const txnId = both.declare(parts) as Uint8Array;
  for (const part of used) parts[part].publish(fake({ txnId }), COPY, 1);
  if (end === "fail") both.fail(txnId, "a message was rejected");
  if (end === "abandon") both.abandon(parts);
  expect((await both.discharge(txnId, { fail: false })) === undefined).toBe(isStored);
  expect(commit.mock.calls).toEqual(isStored ? [[[COPY], []]] : []);
});
