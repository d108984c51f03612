// The answers that save NATS requests stay true, also when another gateway changes the queue.

import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import type { GetMessage } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { publish } from "../../harness/amqplib/logins.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { until } from "../../harness/patience.ts";
import { burst, channelOn, gateway, server } from "../../harness/sites/site.ts";

const BACKLOG = 12_000;

/** The first gateway leads, and is behind the tap. Both have the queue `q`. */
async function twoGateways() {
  const nats = await server("");
  const tap = await NatsTap.start(nats.port);
  const leader = await channelOn(await gateway({ NATS_URL: tap.url }));
  const other = await channelOn(await gateway({ NATS_URL: nats.url }));
  await leader.assertQueue("q");
  const observer = await connect({ port: nats.port });
  onTestFinished(() => observer.close());
  const { streams } = await jetstreamManager(observer);
  const sentDuring = async (subject: string, work: () => Promise<unknown>) => {
    const subscription = observer.subscribe(subject, { callback: () => {} });
    await observer.flush();
    await work();
    await subscription.drain();
    return subscription.getReceived();
  };
  const stored = async () => (await streams.info("AMQP")).state.messages;
  return { nats, tap, leader, other, sentDuring, stored };
}

it("a poll of an empty queue sends no pull, and sees another gateway's binding, message and requeue", async () => {
  const { leader, other, sentDuring } = await twoGateways();
  const pulls = await sentDuring("$JS.API.CONSUMER.MSG.NEXT.AMQP.q", async () => {
    for (let poll = 0; poll < 100; poll++) expect(await other.get("q")).toBe(false);
  });
  expect(pulls).toBeLessThan(50);
  for (const key of ["a", "b", "c"]) {
    await leader.bindQueue("q", "amq.direct", key);
    await publish(leader, "amq.direct", key, key);
    expect(await drain(other, "q")).toEqual([key]);
    await publish(leader, "", "q", "held");
    const held = (await leader.get("q")) as GetMessage;
    expect(await other.get("q")).toBe(false);
    leader.nack(held);
    await leader.checkQueue("q");
    expect((await other.checkQueue("q")).messageCount).toBe(1);
    expect(await drain(other, "q")).toEqual(["held"]);
  }
});

it("a get counts without reading the consumer, and includes requeued messages", async () => {
  const { leader, other, sentDuring } = await twoGateways();
  await burst(leader, "q", 300, 1);
  const reads = await sentDuring("$JS.API.CONSUMER.INFO.AMQP.q", async () => {
    for (let left = 299; left >= 100; left--)
      expect(await other.get("q")).toMatchObject({ fields: { messageCount: left } });
  });
  expect(reads).toBeLessThan(100);
  other.nackAll();
  expect(await other.get("q")).toMatchObject({ fields: { messageCount: 299, redelivered: true } });
});

it("a get sends no probe to a single server, and the acks before it outlive the gateway", async () => {
  const { nats, leader, sentDuring } = await twoGateways();
  const doomed = await startGateway({ env: { NATS_URL: nats.url } });
  onTestFinished(() => doomed.stop());
  const other = await channelOn(doomed);
  for (let sent = 0; sent < 200; sent++) leader.sendToQueue("q", Buffer.from(`${sent}`));
  await leader.waitForConfirms();
  const settlements = await sentDuring("$JS.ACK.AMQP.q.>", async () => {
    for (let taken = 0; taken < 100; taken++) other.ack((await other.get("q")) as GetMessage);
    await other.get("q");
    await doomed.kill("SIGKILL");
  });
  expect(settlements).toBeLessThan(150);
  // The message of the last get returns when the gateway's lease has ended.
  const left: number[] = [];
  await until(async () => {
    left.push(...(await drain(leader, "q")).map(Number));
    return left.includes(100);
  });
  expect(left.sort((a, b) => a - b)).toEqual(Array.from({ length: 100 }, (_, at) => 100 + at));
});

it.for([1, 3])("a redeclare counts every confirmed message, with each %i. message in the queue", async (every) => {
  const { leader, other } = await twoGateways();
  await leader.assertQueue("neighbour");
  for (let sent = 1; sent <= 120; sent++) {
    await publish(leader, "", sent % every === 0 ? "q" : "neighbour", "m");
    expect((await other.assertQueue("q")).messageCount).toBe(Math.floor(sent / every));
  }
});

it("a purge skips a long backlog, spares other queues, and frees the storage", async () => {
  const { leader, other, sentDuring, stored } = await twoGateways();
  await leader.assertQueue("copy");
  for (const queue of ["q", "copy"]) await leader.bindQueue(queue, "amq.fanout", "");
  for (const channel of [other, leader]) {
    for (let sent = 0; sent < BACKLOG; sent++) leader.publish("amq.fanout", "", Buffer.from("old"));
    await leader.waitForConfirms();
    expect((await other.checkQueue("q")).messageCount).toBe(BACKLOG);
    const acks = await sentDuring("$JS.ACK.AMQP.q.>", async () =>
      expect(await channel.purgeQueue("q")).toEqual({ messageCount: BACKLOG }),
    );
    expect(acks).toBeLessThan(100);
    await publish(leader, "amq.fanout", "", "new");
    expect((await other.checkQueue("q")).messageCount).toBe(1);
    expect(await other.get("q", { noAck: true })).toMatchObject({
      content: Buffer.from("new"),
      fields: { redelivered: false },
    });
  }
  expect(await other.purgeQueue("copy")).toEqual({ messageCount: 2 * BACKLOG + 2 });
  await expect.poll(stored).toBe(0);
  await leader.bindQueue("q", "amq.direct", "later");
  await publish(leader, "amq.direct", "later", "later");
  expect(await drain(other, "q")).toEqual(["later"]);
});

it("a purge of a long backlog spares the message that another gateway's client holds", async () => {
  const { leader, other } = await twoGateways();
  await publish(leader, "", "q", "held");
  await burst(leader, "q", BACKLOG, 1);
  await other.get("q");
  expect(await leader.purgeQueue("q")).toEqual({ messageCount: BACKLOG });
  other.nackAll();
  expect(await drain(other, "q")).toEqual(["held"]);
});

it.for(["CREATE", "MSG.NEXT"])(
  "a message that is confirmed during a purge's %s is counted as purged, or survives",
  async (verb) => {
    const { tap, leader, other } = await twoGateways();
    await burst(leader, "q", BACKLOG, 1);
    tap.hold(new RegExp(`CONSUMER.${verb}.AMQP.q`));
    const purged = leader.purgeQueue("q");
    await until(() => tap.heldCount > 0);
    await publish(other, "", "q", "meanwhile");
    const counted = other.checkQueue("q");
    tap.release();
    const left = BACKLOG + 1 - (await purged).messageCount;
    expect(await counted).toMatchObject({ messageCount: left });
    await publish(other, "", "q", "after");
    expect(await drain(other, "q")).toEqual([...Array(left).fill("meanwhile"), "after"]);
  },
);

it.for(["park", "amqp._.q"])("a purge holds although its update of the filters to %s is late", async (filter) => {
  const { tap, leader, other } = await twoGateways();
  await leader.bindQueue("q", "amq.fanout", "");
  await publish(leader, "amq.fanout", "", "old");
  await burst(leader, "q", BACKLOG, 1);
  tap.hold(/CONSUMER.CREATE.AMQP.q/, filter);
  const purged = other.purgeQueue("q");
  await until(() => tap.heldCount > 1);
  tap.release();
  expect(await purged).toEqual({ messageCount: BACKLOG + 1 });
  await publish(other, "", "q", "new");
  expect(await drain(other, "q")).toEqual(["new"]);
});

it("a repeated bind sends no request, and binds anew after another gateway's unbind or deletion", async () => {
  const { leader, other, sentDuring } = await twoGateways();
  const declare = async (): Promise<void> => {
    await leader.assertQueue("q");
    await leader.assertExchange("x", "direct");
  };
  const bind = (): Promise<unknown> => other.bindQueue("q", "x", "k");
  const endings = [
    () => leader.unbindQueue("q", "x", "k"),
    () => leader.deleteQueue("q"),
    () => leader.deleteExchange("x"),
  ];
  for (const end of [...endings, async () => undefined]) {
    await declare();
    await bind();
    await publish(leader, "x", "k", "routed");
    expect(await drain(other, "q")).toEqual(["routed"]);
    await bind();
    const requests = await sentDuring("_AMQP.amqp.*", async () => {
      for (let repeat = 0; repeat < 100; repeat++) await bind();
    });
    expect(requests).toBeLessThan(50);
    await end();
  }
  await leader.deleteQueue("q");
  await expect(bind()).rejects.toThrow("404");
});
