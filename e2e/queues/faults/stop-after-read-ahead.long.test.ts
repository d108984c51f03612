// What a single gateway has read ahead reaches the next gateway in order, and is not flagged as redelivered.

import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import type { ConfirmChannel, GetMessage } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { drainMessages } from "../../harness/amqplib/drain.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { channelOn, gateway, server } from "../../harness/sites/site.ts";
import { STOPPED_CLOCK_PROGRAM, stopQueueClock } from "./queue-clock.ts";

const BACKLOG = 1_000;
const GETS = 40;

/** Fills the queue `q`, and gets until messages are read ahead. Resolves to the number of the next one. */
async function startReadAhead(channel: ConfirmChannel, natsPort: number) {
  const observer = await connect({ port: natsPort });
  onTestFinished(() => observer.close());
  const { consumers } = await jetstreamManager(observer);
  await channel.assertQueue("q");
  for (let sent = 0; sent < BACKLOG; sent++) channel.sendToQueue("q", Buffer.from(`${sent}`), { persistent: true });
  await channel.waitForConfirms();
  const restoreClock = stopQueueClock();
  try {
    for (let next = 0; next < GETS; next++) {
      const got = await channel.get("q");
      expect(got && [`${got.content}`, got.fields.messageCount]).toEqual([`${next}`, BACKLOG - next - 1]);
      channel.ack(got as GetMessage);
    }
  } finally {
    restoreClock();
  }
  expect((await channel.checkQueue("q")).messageCount).toBe(BACKLOG - GETS);
  expect((await consumers.info("AMQP", "q")).num_ack_pending).toBeGreaterThan(0);
  return GETS;
}

async function drainNumbers(channel: ConfirmChannel) {
  const all = await drainMessages(channel, "q");
  const numbers = (messages: GetMessage[]) => messages.map(({ content }) => Number(content));
  return { numbers: numbers(all), flagged: numbers(all.filter(({ fields }) => fields.redelivered)) };
}

function from(next: number) {
  return Array.from({ length: BACKLOG - next }, (_, at) => next + at);
}

it("a gateway that joins serves only when they are back in the queue", async () => {
  const nats = await server("");
  const tap = await NatsTap.start(nats.port);
  const next = await startReadAhead(await channelOn(await gateway({ NATS_URL: tap.url })), nats.port);
  tap.hold(/^\$JS\.ACK\.AMQP\.q\./);
  const timer = setTimeout(() => tap.release(), 700);
  onTestFinished(() => clearTimeout(timer));
  const joined = await channelOn(await gateway({ NATS_URL: nats.url }));
  expect(await drainNumbers(joined)).toEqual({ numbers: from(next), flagged: [] });
});

it("they are not flagged after graceful restarts", async () => {
  const nats = await server("");
  const first = await gateway({ NATS_URL: nats.url });
  const next = await startReadAhead(await channelOn(first), nats.port);
  await first.stop();
  await (await gateway({ NATS_URL: nats.url })).stop();
  const channel = await channelOn(await gateway({ NATS_URL: nats.url }));
  expect(await channel.get("q")).toMatchObject({ fields: { redelivered: false } });
  channel.nackAll();
  expect(await drainNumbers(channel)).toEqual({ numbers: from(next), flagged: [next] });
});

it.for(["first", "joined"] as const)("a joined gateway's requeue keeps its place for the %s one", async (reader) => {
  const nats = await server("");
  const first = await channelOn(await gateway({ NATS_URL: nats.url }));
  const next = await startReadAhead(first, nats.port);
  const joined = await channelOn(await gateway({ NATS_URL: nats.url }));
  joined.nack((await joined.get("q")) as GetMessage);
  await joined.checkQueue("q");
  expect(await drainNumbers({ first, joined }[reader])).toEqual({ numbers: from(next), flagged: [next] });
});

it("they keep their order after the gateway is killed", async () => {
  const nats = await server("");
  const doomed = await startGateway({ program: STOPPED_CLOCK_PROGRAM, env: { NATS_URL: nats.url } });
  onTestFinished(() => doomed.stop());
  const next = await startReadAhead(await channelOn(doomed), nats.port);
  await doomed.kill("SIGKILL");
  const { numbers } = await drainNumbers(await channelOn(await gateway({ NATS_URL: nats.url })));
  expect(numbers).toEqual(from(next));
});

it("two gateways do not read ahead", async () => {
  const nats = await server("");
  const [one, two] = [await gateway({ NATS_URL: nats.url }), await gateway({ NATS_URL: nats.url })];
  const [busy, other] = [await channelOn(one), await channelOn(two)];
  await busy.assertQueue("q");
  for (let sent = 0; sent < BACKLOG; sent++) busy.sendToQueue("q", Buffer.from(`${sent}`));
  await busy.waitForConfirms();
  for (let taken = 0; taken < 300; taken++) await busy.get("q", { noAck: true });
  expect(await drainNumbers(other)).toEqual({ numbers: from(300), flagged: [] });
});
