// The requests to NATS for work beside many entities or many deferred messages.
import { expect, it, onTestFinished } from "vitest";
import { openNats } from "../../harness/nats/client.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { until } from "../../harness/patience.ts";
import { openBusGateway } from "../../harness/servicebus/bus-gateway.ts";
import { putToken, tokenFor } from "../../harness/servicebus/entity-file.ts";
import { connect, type entityFile, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

const named = (length: number) => Array.from({ length }, (_, index) => ({ Name: `e${index}` }));

async function open(...file: Parameters<typeof entityFile>) {
  const nats = await startNats();
  onTestFinished(() => nats.stop());
  const tap = await NatsTap.start(nats.port);
  const gateway = await openBusGateway(tap.url, ...file);
  const sent: string[] = [];
  tap.intercept = ({ command }) => sent.push(command) < 0;
  /** The matching requests during `work`. */
  const requestsOf = async (pattern: RegExp, work: () => Promise<unknown>): Promise<number> => {
    sent.length = 0;
    await work();
    return sent.filter((command) => pattern.test(command)).length;
  };
  return { ...gateway, nats, tap, sent, requestsOf, client: connect(gateway.connection) };
}

/** A session whose messages with the body `deferred` are deferred. */
async function openSession(bodies: readonly string[]) {
  const site = await open([{ Name: "carts", Properties: { RequiresSession: true, LockDuration: "PT5M" } }]);
  const sender = site.client.createSender("carts");
  await sender.sendMessages(bodies.map((body) => ({ body, sessionId: "a" })));
  const receiver = await site.client.acceptNextSession("carts");
  // Singly, because the SDK closes a session if the drain of a batch takes more than 200 ms.
  for (const body of bodies) {
    const message = await receiveOne(receiver);
    if (body === "deferred") await receiver.deferMessage(message);
  }
  await receiver.close();
  return { ...site, sender };
}

it("a session's turn does not read each of its deferred messages", async () => {
  const { tap, sender, requestsOf } = await openSession(Array(200).fill("deferred"));
  const client = connect((await openBusGateway(tap.url)).connection);
  const turn = (id?: string): Promise<number> =>
    requestsOf(/amqp-sb\.carts\.|MSG\.DELETE\.AMQP_SB/, async () => {
      await sender.sendMessages({ body: "new", sessionId: "a" });
      const receiver = await (id === undefined ? client.acceptNextSession("carts") : client.acceptSession("carts", id));
      const message = await receiveOne(receiver);
      expect(message.body).toBe("new");
      await receiver.completeMessage(message);
      await receiver.close();
    });
  expect.soft(await turn(), "the first turn on a gateway").toBeLessThan(60);
  expect.soft(Math.min(await turn(), await turn())).toBeLessThanOrEqual(30);
  expect.soft(await turn("a")).toBeLessThanOrEqual(30);
});

it("a session skips the deferred messages between others, and keeps them", async () => {
  const later = Array(40).fill("later");
  const { client, administration, requestsOf } = await openSession(["first", ...Array(100).fill("deferred"), ...later]);
  const receiver = await client.acceptSession("carts", "a");
  const requests = await requestsOf(/amqp-sb\.carts\./, async () => {
    const messages = [await receiveOne(receiver)];
    while (messages.length < 41) messages.push(await receiveOne(receiver));
    expect(messages.map(({ body }) => body)).toEqual(["first", ...later]);
    // Together, so that they could share a purge.
    await Promise.all(messages.map((message) => receiver.completeMessage(message)));
  });
  expect((await administration.counts("carts")).active).toBe(100);
  expect(requests).toBeLessThan(100);
});

it("a list counts the messages of its entities together", async () => {
  const { client, tap, requestsOf, close } = await open(named(100));
  const sender = client.createSender("e0");
  await sender.sendMessages([{ body: 1 }, { body: 2 }, { body: 3 }, { body: 4 }]);
  await sender.scheduleMessages([{ body: 5 }, { body: 6 }], new Date(Date.now() + 3_600_000));
  const receiver = client.createReceiver("e0");
  await receiver.deadLetterMessage(await receiveOne(receiver));
  await client.close();
  await close();
  const { port, stop } = await startNamespace(named(100), { env: { NATS_URL: tap.url } });
  onTestFinished(() => stop());
  const headers = { authorization: tokenFor(port).token };
  const requests = await requestsOf(/amqp-sb|AMQP_SB/, async () => {
    const feed = await (await fetch(`http://127.0.0.1:${port}/$Resources/Queues`, { headers })).text();
    expect(feed.match(/<entry/g)).toHaveLength(100);
    expect(feed.match(/\w+MessageCount>[1-9]\d*/g)).toEqual([
      "ActiveMessageCount>3",
      "DeadLetterMessageCount>1",
      "ScheduledMessageCount>2",
    ]);
  });
  expect(requests).toBeLessThan(50);
});

it.for(["delete", "empty"] as const)("%s needs no purge for each of many subscriptions", async (action) => {
  const { client, administration, nats, requestsOf } = await open([], [{ Name: "wide", Subscriptions: named(500) }]);
  const neighbour = await openNats(nats.url);
  onTestFinished(() => neighbour.close());
  for (const body of [1, 2]) {
    await client.createSender("wide").sendMessages({ body });
    await neighbour.stream.publish("amqp-sb.wider.m.active");
  }
  await receiveOne(client.createReceiver("wide", "e7"));
  const requests = await requestsOf(/(PURGE|CONSUMER\.DELETE)\.AMQP_SB/, () => administration[action]("wide"));
  const { state } = await neighbour.manager.streams.info("AMQP_SB", { subjects_filter: "amqp-sb.*.m.>" });
  expect(state.subjects).toEqual({ "amqp-sb.wider.m.active": 2 });
  const consumers = await neighbour.manager.consumers.list("AMQP_SB").next();
  expect(consumers.some(({ name }) => name === "wide$e7")).toBe(action === "empty");
  expect(requests).toBeLessThan(20);
});

it("many idle receivers renew their pulls less often, and still receive", async () => {
  const { client, port, sent } = await open(named(1));
  const receivers = await Transactor.connect(port, putToken(port));
  onTestFinished(() => receivers.destroy());
  receivers.sharesSession = true;
  const links = [];
  for (let count = 0; count < 500; count++) links.push(await receivers.receiver("e0", 1));
  sent.length = 0;
  const waitsMs = (): number[] =>
    sent
      .map((command) => Number(/NEXT\.AMQP_SB\.e0 .*"expires":(\d+)/s.exec(command)?.[1]) / 1e6)
      .filter((ms) => ms > 50);
  await until(
    () =>
      waitsMs().length >= 500 &&
      waitsMs()
        .slice(-500)
        .reduce((perSecond, ms) => perSecond + 1_000 / ms, 0) < 100,
  );
  await client.createSender("e0").sendMessages(links.map((_, body) => ({ body })));
  for (const link of links) await receivers.take(link);
});

it("a renewal does not read its message", async () => {
  const { client, sent } = await open([{ Name: "jobs" }]);
  await client.createSender("jobs").sendMessages({ body: Buffer.alloc(250_000) });
  const receiver = client.createReceiver("jobs");
  const message = await receiveOne(receiver);
  for (let count = 0; count < 20; count++) await receiver.renewMessageLock(message);
  expect(sent.filter((command) => command.includes("+WPI"))).toHaveLength(20);
  expect(
    sent.filter((command) => command.includes(`"seq":${message.sequenceNumber},"next_by_subj":"amqp-sb.>"`)),
  ).toEqual([]);
});
