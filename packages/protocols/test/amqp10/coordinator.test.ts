// A discharge is accepted only if its transaction is certainly committed.

import { encodeMessage, toDescribed } from "@amqp/codec10";
import { type Refusal, refuse } from "@amqp/core/ports";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { Coordinator } from "../../src/amqp10/transactions/coordinator.ts";
import { IN_DOUBT, type Transactions } from "../../src/amqp10/transactions/transactions.ts";

const txnId = Buffer.of(1);
const DISCHARGE = encodeMessage({ body: { type: "amqp-value", value: toDescribed({ type: "discharge", txnId }) } });
const DOUBT = "rejected amqp-gateway:transaction-in-doubt";

function open(
  discharge: () => ReturnType<Transactions["discharge"]>,
  { keepsLink = false, partialTransactions = [] as Buffer[] } = {},
) {
  let answer = (_: string): void => undefined;
  const link = { grant: vi.fn(), session: { partialTransactions }, detach: () => answer("detached"), peer: undefined };
  const transactions = { discharge, fail: vi.fn() };
  const connection = {
    transactions,
    idle: vi.fn(),
    finish: vi.fn(),
    broke: (refusal: unknown) => refusal as Refusal,
    keepsCoordinator: () => keepsLink,
  };
  const coordinator = new Coordinator(fake(link), fake(connection));
  const settle = ({ type, error }: { type: string; error?: { condition: string } | undefined }) =>
    answer(`${type} ${error?.condition ?? ""}`.trim());
  const send = (message: Buffer = DISCHARGE): Promise<string> =>
    new Promise((resolve) => {
      answer = resolve;
      coordinator.delivery(fake({ message, link, settle, settled: false }));
    });
  return { send, transactions };
}

it.for<[string, () => ReturnType<Transactions["discharge"]>]>([
  ["accepted", async () => undefined],
  ["rejected some:error", async () => ({ condition: "some:error" })],
  ["detached", async () => IN_DOUBT],
  ["rejected amqp:transaction:rollback", () => Promise.reject(refuse("jetstream-limit"))],
  ["rejected amqp:internal-error", () => Promise.reject(refuse("bug"))],
])("answers %s", async ([expected, discharge]) => {
  expect(await open(discharge).send()).toBe(expected);
});

it("stays in doubt when a client that keeps its link repeats the discharge", async () => {
  const { send } = open(vi.fn().mockResolvedValueOnce(IN_DOUBT), { keepsLink: true });
  expect([await send(), await send()]).toEqual([DOUBT, DOUBT]);
});

it("fails a transaction with an incomplete message", async () => {
  const { send, transactions } = open(vi.fn(), { partialTransactions: [txnId] });
  await send();
  expect(transactions.fail).toHaveBeenCalledOnce();
});

it.for([encodeMessage({ body: Buffer.from("text") }), Buffer.of(0xff)])("rejects another message", async (message) => {
  expect(await open(vi.fn()).send(message)).toBe("rejected amqp:not-implemented");
});
