// A transaction in which any operation failed is rolled back at its commit.
import { encodeMessage, type Input, type MessageInput } from "@amqp/codec10";
import { expect, it } from "vitest";
import { type Stage, startStage } from "../../harness/faults/stage.ts";
import { until } from "../../harness/patience.ts";
import type { Peer } from "../../harness/peer.ts";

interface Work {
  readonly stage: Stage;
  readonly peer: Peer;
  readonly queue: string;
  readonly state: Input<"transactional-state">;
}
type Failure = (work: Work) => Promise<void>;

const body = Buffer.from("out");
const ROLLED_BACK = { type: "rejected", error: { condition: "amqp:transaction:rollback" } };

/** `address`: by default the test's queue; null for the anonymous terminus. */
function sending(
  message: MessageInput | Uint8Array,
  address?: string | null,
  fields: Partial<Input<"transfer">> = {},
): Failure {
  return async ({ peer, queue, state }) => {
    const handle = await peer.sender(address === null ? undefined : (address ?? queue));
    peer.transfer(handle, message instanceof Uint8Array ? message : encodeMessage(message), { state, ...fields });
  };
}

const MALFORMED = Buffer.from([0, 0x53, 0x73, 0xff]);
const COMMON: Readonly<Record<string, Failure>> = {
  "an oversized body": sending({ body: Buffer.alloc(2 * 1024 * 1024) }),
  "a malformed message": sending(MALFORMED),
  "a malformed pre-settled message": sending(MALFORMED, undefined, { settled: true }),
  "an incomplete message": sending({ body }, undefined, { more: true }),
  "a transfer on a refused link": sending({ body }, "/queues/unknown"),
  "a settlement after the detach": async ({ peer, queue, state }) => {
    const handle = await peer.receiver({ address: queue });
    peer.flow(handle, 1);
    await until(() => peer.types.filter((type) => type === "transfer").length === 2);
    peer.send({ type: "detach", handle, closed: false });
    peer.send({
      type: "disposition",
      role: true,
      first: 1,
      settled: true,
      state: { ...state, outcome: { type: "accepted" } },
    });
  },
};
const PLAIN: Readonly<Record<string, Failure>> = {
  ...COMMON,
  "an oversized property": sending({ body, applicationProperties: [["p", "x".repeat(50_000)]] }),
  "an unknown queue": sending({ body, properties: { to: "unknown" } }, null),
  "a deleted queue": async ({ stage: { channel }, peer, state }) => {
    await channel.assertQueue("deleted");
    const handle = await peer.sender("deleted");
    await channel.deleteQueue("deleted");
    peer.transfer(handle, encodeMessage({ body }), { state });
  },
  "a send to an entity": async (work) => {
    await work.peer.putToken(work.stage.gateway.port);
    await sending({ body }, "entity")(work);
  },
};
const SERVICE_BUS: Readonly<Record<string, Failure>> = {
  ...COMMON,
  "a session id that is too long": sending({ body, properties: { groupId: "s".repeat(129) } }),
  "a refused management request": sending(
    { applicationProperties: [["operation", "com.microsoft:update-disposition"]], body },
    "entity/$management",
  ),
};

/** Accepts one message and sends another in a transaction, then fails an operation and commits. */
async function expectRollback(stage: Stage, peer: Peer, queue: string, failure: Failure): Promise<void> {
  peer.flow(await peer.receiver({ address: queue }), 1);
  await until(() => peer.types.includes("transfer"));
  const declared = await peer.control({ type: "declare" });
  if (declared.type !== "declared") throw new Error(declared.type);
  const state = { type: "transactional-state", txnId: declared.txnId } as const;
  peer.send({
    type: "disposition",
    role: true,
    first: 0,
    settled: true,
    state: { ...state, outcome: { type: "accepted" } },
  });
  const sent = peer.transfer(await peer.sender(queue), encodeMessage({ body }), { state });
  expect(await peer.outcome(sent)).toMatchObject({ outcome: { type: "accepted" } });
  await failure({ stage, peer, queue, state });
  expect(await peer.control({ type: "discharge", txnId: state.txnId, fail: false })).toMatchObject(ROLLED_BACK);
}

it.each(Object.entries(PLAIN))("AMQP 1.0 rolls back after %s", async (_, failure) => {
  const stage = await startStage();
  await stage.fill("a", "b");
  await expectRollback(stage, stage.peer(), "plain", failure);
  expect((await stage.takeAll("plain")).sort()).toEqual(["a", "b"]);
});

it.each(Object.entries(SERVICE_BUS))("Service Bus rolls back after %s", async (_, failure) => {
  const stage = await startStage();
  await stage.sdk.createSender("entity").sendMessages([{ body: "a" }, { body: "b" }]);
  const peer = stage.peer();
  await peer.putToken(stage.gateway.port);
  await expectRollback(stage, peer, "entity", failure);
  expect(await stage.sdk.createReceiver("entity").peekMessages(5)).toMatchObject([{ body: "a" }, { body: "b" }]);
});
