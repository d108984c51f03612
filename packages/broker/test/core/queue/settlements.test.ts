// What is said to the bus of a queue's deliveries, where a sweep came in between.
import { expect, it } from "vitest";
import { until } from "../../../../../e2e/harness/patience.ts";
import type { JetStream } from "../../../src/core/ports/jetstream.ts";
import { Settlements } from "../../../src/core/queue/settlements.ts";

const answerable = (sequence: number) => ({ sequence, ackSubject: `${sequence}` });

/** Keeps what it is told. */
function open(beforeNaks?: () => Promise<void> | undefined): {
  readonly settling: Settlements;
  readonly said: string[];
  readonly again: number[];
} {
  const said: string[] = [];
  const again: number[] = [];
  const bus = {
    settle: (ackSubject: string, how: string) => said.push(`${how} ${ackSubject}`),
    ackOrphan: (_: string, sequence: number) => again.push(sequence),
    settled: async () => true,
  };
  return { settling: new Settlements("q", bus as unknown as JetStream, () => true, beforeNaks), said, again };
}

it("acknowledges what is delivered without acknowledgement after the writes of that turn, unless it became void", async () => {
  const { settling, said } = open();
  setImmediate(() => said.push("written 1"));
  settling.ackDelivered(answerable(1));
  // Another connection, which is given its first delivery of this turn later.
  setImmediate(() => said.push("written 2"));
  settling.ackDelivered(answerable(2));
  await settling.settled();
  expect(said).toEqual(["written 1", "written 2", "ack 1", "ack 2"]);
  settling.ackDelivered(answerable(3));
  settling.drop();
  settling.ackDelivered(answerable(4));
  await settling.settled();
  expect(said.slice(4)).toEqual(["ack 4"]);
});

it("says acknowledgements that may be lost again, but not those that a sweep has made void", () => {
  const { settling, said, again } = open();
  for (const sequence of [1, 2]) settling.ack(answerable(sequence));
  settling.resendAcks(1);
  expect(again).toEqual([2]);
  // Others have swept: 1 and 2 may be in other clients' hands.
  settling.drop();
  settling.ack(answerable(3));
  settling.resendAcks(0);
  expect(again).toEqual([2, 3]);
  expect(said).toEqual(["ack 1", "ack 2", "ack 3"]);
});

it("holds naks back until others know of them, and those behind them too, in order", async () => {
  const told: (() => void)[] = [];
  const { settling, said } = open(() => (told.length < 2 ? new Promise((resolve) => told.push(resolve)) : undefined));
  for (const sequence of [2, 1]) settling.requeue(answerable(sequence));
  const settled = settling.settled();
  settling.requeue(answerable(3));
  settling.ack(answerable(4));
  expect(said).toEqual(["ack 4"]);
  told[0]?.();
  await until(() => told.length === 2);
  expect(said).toEqual(["ack 4", "nak 1", "nak 2"]);
  told[1]?.();
  await settled;
  expect(said).toEqual(["ack 4", "nak 1", "nak 2", "nak 3"]);
});

it("sends no nak that a sweep has made void while it waited", async () => {
  let tell: () => void = () => undefined;
  const { settling, said } = open(() => new Promise((resolve) => (tell = resolve)));
  settling.requeue(answerable(1));
  const settled = settling.settled();
  settling.drop();
  tell();
  await settled;
  expect(said).toEqual([]);
});

it("waits until what was requeued is sent, also where the connection is lost, and not for what is dropped", async () => {
  const { settling, said } = open();
  await settling.returned();
  settling.disconnected();
  settling.requeue(answerable(1));
  const returned = settling.returned().then(() => said.push("returned"));
  await settling.settled();
  expect(said).toEqual([]);
  settling.reconnected();
  await returned;
  expect(said).toEqual(["nak 1", "returned"]);
  settling.disconnected();
  settling.requeue(answerable(2));
  const dropped = settling.returned();
  settling.drop();
  await dropped;
  expect(said).toEqual(["nak 1", "returned"]);
});
