// One-way events between AMQP and existing NATS subjects. The first gateway runs the shovels, and the clients use the
// second.
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, type Msg, type NatsConnection } from "@nats-io/transport-node";
import type { ConsumeMessage } from "amqplib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { inLongRun } from "../harness/long-run.ts";
import { until } from "../harness/patience.ts";
import { numbered } from "../nats-apps/routes/site.ts";
import { define, fromNats, stateOf, TRACE, toHeaders, toNats } from "./call-fixtures.ts";

const { gateway, open, http } = twoGateways(bootGateway);
const EVENTS = { "nats-mode": "events" };
let nats: NatsConnection;

beforeAll(async () => {
  nats = await connect({ servers: gateway(0).natsUrl });
});
afterAll(() => nats.close());

const subjectToExchange = (subject: string, exchange: string, more: object = {}) =>
  fromNats(subject, "", { ...EVENTS, "dest-queue": undefined, "dest-exchange": exchange, ...more });
const exchangeToSubject = (exchange: string, subject: string, more: object = {}) =>
  toNats(`${exchange}-to-${subject}`, subject, { ...EVENTS, "src-exchange": exchange, ...more });
const warningOf = (shovel: string) => async () =>
  (await http().get("status")).troubles.find(
    ({ kind, labels }: { kind: string; labels: { shovel?: string } }) =>
      kind === "shovel-rejecting" && labels.shovel === shovel,
  );
const textsOf = (messages: readonly (Msg | ConsumeMessage)[]): string[] =>
  messages.map((message) => ("content" in message ? `${message.content}` : message.string()));

/** Declares an exchange, and collects all that it routes. */
async function listenToExchange(exchange: string, type = "fanout"): Promise<ConsumeMessage[]> {
  const messages: ConsumeMessage[] = [];
  const channel = await open(1);
  await channel.assertExchange(exchange, type);
  const { queue } = await channel.assertQueue("", { exclusive: true });
  await channel.bindQueue(queue, exchange, "#");
  await channel.consume(queue, (message) => message && messages.push(message), { noAck: true });
  return messages;
}

async function listenToSubject(subject: string, queue?: string): Promise<Msg[]> {
  const messages: Msg[] = [];
  nats.subscribe(subject, { ...(queue && { queue }), callback: (_, message) => void messages.push(message) });
  await nats.flush();
  return messages;
}

describe("events from NATS", () => {
  it("arrive in order with their keys, and are not taken from a service or answered", async () => {
    const received = await listenToExchange("shop", "topic");
    const service = await listenToSubject("shop.>", "q");
    const answers = await listenToSubject("_INBOX.answers");
    await define(http(), "shop", subjectToExchange("shop.>", "shop"));
    const texts = numbered("event", 1_000);
    for (const text of texts) nats.publish("shop.eu.placed", text, { reply: "_INBOX.answers" });
    await expect.poll(() => textsOf(received)).toEqual(texts);
    expect(received[0]).toMatchObject({ fields: { routingKey: "eu.placed" }, properties: { deliveryMode: 2 } });
    expect([textsOf(service), answers]).toEqual([texts, []]);
  });

  it("get the shovel's properties, keep their own headers and ids, and get an id if they have none", async () => {
    const received = await listenToExchange("typed");
    const properties = { type: "Shop.Placed", headers: { "MT-MessageType": "urn:Placed" } };
    await define(http(), "typed", subjectToExchange("typed", "typed", { "dest-publish-properties": properties }));
    nats.publish("typed", "1", {
      headers: toHeaders({ traceparent: TRACE, "Message-Id": "m", "Correlation-Id": "c" }),
    });
    nats.publish("typed", "2");
    await expect
      .poll(() => received.map((each) => each.properties))
      .toMatchObject([
        {
          type: "Shop.Placed",
          messageId: "m",
          correlationId: "c",
          headers: { ...properties.headers, traceparent: TRACE },
        },
        { ...properties, messageId: expect.stringMatching(/^[\da-f-]{36}$/) },
      ]);
  });

  it("keep headers that are not listed, except those that steer the broker", async () => {
    const received = await listenToExchange("tenants");
    await define(http(), "tenants", subjectToExchange("tenants", "tenants"));
    const own = Object.fromEntries(numbered("h", 40).map((text) => [text.replace(" ", "-"), text]));
    nats.publish("tenants", "1", { headers: toHeaders({ ...own, "tenant-id": "acme", CC: "other", "x-delay": "9" }) });
    const { properties } = await until(() => received[0] ?? false);
    expect(properties.headers).toEqual({
      ...own,
      "tenant-id": "acme",
      "x-nats-seen": expect.any(String),
      "x-nats-subject": "tenants",
    });
  });

  it("that can never be stored are counted and reported, and block no other", async () => {
    const received = await listenToExchange("picky");
    await define(http(), "picky", subjectToExchange("picky.>", "picky"));
    nats.publish(`picky.${"k".repeat(256)}`, "long key");
    nats.publish("picky.large", Buffer.alloc(nats.info?.max_payload ?? 0));
    nats.publish("picky.fine", "fine");
    await expect.poll(() => textsOf(received)).toEqual(["fine"]);
    await expect.poll(stateOf(http(), "picky")).toMatchObject({ state: "running", forwarded: 1, failed: 2 });
    expect(await warningOf("picky")()).toMatchObject({ remedy: "raise max_payload of NATS" });
  });

  it.for([["large", 10, 2 ** 19, 128], ...inLongRun(["many", 2_000, 0, 65_536])] as const)(
    "wait for a blocked destination in bounded memory (%s)",
    async ([name, step, bytes, kept]) => {
      await define(http(), name, subjectToExchange(name, "missing"), "blocked");
      const overflow = "too many events were waiting for the destination";
      let sent = 0;
      // The gateways share this process. One burst could stall it beyond the leader's lease, which ends the shovel's run
      // with its events. The shovel's own report therefore decides whether more events are needed.
      const fill = async () => {
        const state = await stateOf(http(), name)();
        if (state.last_error === overflow) return { ...state, warning: await warningOf(name)() };
        if (state.pending > kept) return state;
        for (let count = 0; count < step; count++) nats.publish(name, Buffer.alloc(bytes));
        sent += step;
        await nats.flush();
        return state;
      };
      await expect.poll(fill).toMatchObject({
        state: "blocked",
        pending: kept,
        failed: expect.toSatisfy((failed: number) => failed > 0 && failed <= sent - kept),
        last_error: overflow,
        warning: { remedy: expect.stringContaining("src-stream") },
      });
      await http().ask("DELETE", `parameters/shovel/%2F/${name}`);
    },
  );
});

describe("events to NATS", () => {
  it("arrive in order with their keys, types and ids", async () => {
    const received = await listenToSubject("billing.>");
    const channel = await open(1);
    await channel.assertExchange("billing", "topic");
    await define(http(), "billing", exchangeToSubject("billing", "billing.>"));
    const texts = numbered("invoice", 1_000);
    for (const text of texts)
      channel.publish("billing", "eu.sent", Buffer.from(text), { type: "Sent", messageId: text, correlationId: "c" });
    await expect.poll(() => textsOf(received)).toEqual(texts);
    const [{ subject, reply, headers }] = received as [Msg];
    expect([subject, reply]).toEqual(["billing.eu.sent", ""]);
    expect(["Type", "Message-Id", "Correlation-Id"].map((name) => headers?.get(name))).toEqual([
      "Sent",
      "invoice 0",
      "c",
    ]);
    await expect.poll(() => http().get("queues/%2F/billing-to-billing.>")).toMatchObject({ messages: 0 });
  });

  it("with an empty key are rejected, and the warning's remedy helps", async () => {
    const received = await listenToSubject("keyless");
    const channel = await open(1);
    await channel.assertExchange("keyless", "fanout");
    await define(http(), "keyless", exchangeToSubject("keyless", "keyless.>", { "src-queue": undefined }));
    channel.publish("keyless", "", Buffer.from("rejected"));
    await expect.poll(warningOf("keyless")).toMatchObject({ remedy: expect.stringContaining("remove the final .>") });
    expect(await http().get("discards")).toContainEqual(
      expect.objectContaining({ exchange: "keyless", reason: "rejected" }),
    );

    await http().ask("PUT", "parameters/shovel/%2F/keyless", { value: exchangeToSubject("keyless", "keyless") });
    await expect
      .poll(stateOf(http(), "keyless"))
      .toSatisfy(({ state, failed }) => state === "running" && failed === undefined);
    channel.publish("keyless", "", Buffer.from("passed"));
    await expect.poll(() => textsOf(received)).toEqual(["passed"]);
    expect(await warningOf("keyless")()).toBeUndefined();
  });

  it("reach a stream on their subject", async () => {
    await (await jetstreamManager(nats)).streams.add({ name: "TEAM", subjects: ["team.>"] });
    await define(http(), "stored", toNats("stored", "team.out", EVENTS));
    (await open(1)).sendToQueue("stored", Buffer.from("kept"));
    const stream = await jetstream(nats).streams.get("TEAM");
    await expect.poll(async () => (await stream.getMessage({ seq: 1 }))?.string()).toBe("kept");
  });
});

it("an event's subject can equal its routing key in both directions, and a useless wildcard is refused", async () => {
  const [amqpSide, natsSide] = [await listenToExchange("same", "topic"), await listenToSubject("orders.>")];
  await define(http(), "same-in", subjectToExchange("orders.>", "same", { "dest-exchange-key": "orders.>" }));
  await define(http(), "same-out", exchangeToSubject("same", "orders.>", { "src-exchange-key": "orders.>" }));
  nats.publish("orders.created", "from NATS");
  await until(() => amqpSide.length === 1);
  (await open(1)).publish("same", "orders.eu.sent", Buffer.from("from AMQP"));
  await expect.poll(() => natsSide.map(({ subject }) => subject)).toEqual(["orders.created", "orders.eu.sent"]);
  expect(amqpSide.map(({ fields }) => fields.routingKey)).toEqual(["orders.created", "orders.eu.sent"]);
  for (const value of [
    subjectToExchange("a.#", "same"),
    subjectToExchange("a", "same", { "dest-exchange-key": "a.>" }),
  ])
    expect(await http().ask("PUT", "parameters/shovel/%2F/useless", { value })).toMatchObject({ status: 400 });
});

it("status warns if the gateway's stream has sources", async () => {
  const { streams } = await jetstreamManager(nats);
  await streams.add({ name: "SOURCED", subjects: ["sourced"] });
  await streams.update("AMQP", { sources: [{ name: "SOURCED" }] });
  await expect
    .poll(async () => (await http().get("status")).troubles)
    .toContainEqual(expect.objectContaining({ kind: "stream-has-sources" }));
  await streams.update("AMQP", { sources: [] });
});

describe("an event never returns", () => {
  /** Resolves when the events that were published before have crossed all shovels of a circle. */
  async function settle(subject: string, sides: readonly (readonly (Msg | ConsumeMessage)[])[]): Promise<string[][]> {
    for (let round = 0; round < 4; round++) {
      nats.publish(subject, `mark ${round}`);
      await until(() => sides.every((side) => textsOf(side).includes(`mark ${round}`)));
    }
    return sides.map((side) =>
      textsOf(side)
        .filter((text) => !text.startsWith("mark"))
        .sort(),
    );
  }

  it("through a pair of shovels, while a follow-up with copied headers crosses", async () => {
    const [amqpSide, natsSide] = [await listenToExchange("Shop:Placed"), await listenToSubject("placed")];
    await define(http(), "placed-in", subjectToExchange("placed", "Shop:Placed"));
    await define(http(), "placed-out", exchangeToSubject("Shop:Placed", "placed"));
    const channel = await open(1);
    await channel.assertExchange("Shop:Derived", "fanout");
    await channel.bindExchange("Shop:Placed", "Shop:Derived", "");
    channel.publish("Shop:Placed", "some.key", Buffer.from("amqp"));
    channel.publish("Shop:Derived", "", Buffer.from("derived"), { messageId: "größe" });
    nats.publish("placed", "step 0");
    // Each side answers the other's step with all of its headers, more often than a call may cross.
    for (let step = 0; step < 6; step += 2) {
      const { properties } = await until(() => amqpSide.find((each) => `${each.content}` === `step ${step}`) ?? false);
      channel.publish("Shop:Placed", "", Buffer.from(`step ${step + 1}`), properties);
      const { headers } = await until(() => natsSide.find((each) => each.string() === `step ${step + 1}`) ?? false);
      nats.publish("placed", `step ${step + 2}`, headers && { headers });
    }
    const expected = ["amqp", "derived", ...numbered("step", 7)];
    expect(await settle("placed", [amqpSide, natsSide])).toEqual([expected, expected]);
    // Five events began in AMQP. Four steps and four marks began in NATS.
    await expect.poll(stateOf(http(), "placed-in")).toMatchObject({ echoes: 5 });
    await expect.poll(stateOf(http(), "placed-out")).toMatchObject({ echoes: 8 });
    const { out } = await runCommand(["shovel", "list"], { NATS_URL: gateway(0).natsUrl });
    expect(out).toMatch(/placed-in +running +8 +0 +echoes: 5\n/);
    expect([await warningOf("placed-in")(), await http().get("discards?exchange=Shop:Placed")]).toEqual([
      undefined,
      [],
    ]);
  });

  it("through a circle of four", async () => {
    const exchanges = [await listenToExchange("a", "topic"), await listenToExchange("b", "topic")];
    const subjects = [await listenToSubject("s.>"), await listenToSubject("t.>")];
    await define(http(), "a-s", exchangeToSubject("a", "s.>"));
    await define(http(), "s-b", subjectToExchange("s.>", "b"));
    await define(http(), "b-t", exchangeToSubject("b", "t.>"));
    await define(http(), "t-a", subjectToExchange("t.>", "a"));
    const channel = await open(1);
    channel.publish("a", "k", Buffer.from("amqp"));
    await channel.waitForConfirms();
    nats.publish("t.k", "nats");
    expect(await settle("s.k", [...exchanges, ...subjects])).toEqual(Array(4).fill(["amqp", "nats"]));
  });
});

it("a shovel for calls that sees only events names the mode for them", async () => {
  const remedy = { remedy: expect.stringContaining('"nats-mode": "events"') };
  await define(http(), "mistaken-in", fromNats("mistaken.in", "mistaken-in"));
  nats.publish("mistaken.in", "event");
  await expect.poll(warningOf("mistaken-in")).toMatchObject(remedy);
  await listenToSubject("mistaken.out");
  await define(http(), "mistaken-out", toNats("mistaken-out", "mistaken.out", { "call-timeout": 0.05 }));
  (await open(1)).sendToQueue("mistaken-out", Buffer.from("event"));
  await expect.poll(warningOf("mistaken-out")).toMatchObject(remedy);
});

it("a shovel for events is defined by the command and by definitions, and is exported as a shovel", async () => {
  const value = fromNats("defined", "defined", EVENTS);
  const env = { NATS_URL: gateway(0).natsUrl };
  expect(await runCommand(["shovel", "set", "defined", JSON.stringify(value)], env)).toMatchObject({ code: 0 });
  const parameter = { component: "shovel", vhost: "/", name: "defined", value };
  expect((await http().get("definitions")).parameters).toContainEqual(parameter);
  const changed = await runCommand(["shovel", "set", "defined", JSON.stringify(fromNats("defined", "defined"))], env);
  expect(changed).toMatchObject({ code: 1, err: expect.stringContaining("nats-mode") });
  const imported = { ...parameter, name: "imported", value: fromNats("imported", "imported", EVENTS) };
  await http().ask("POST", "definitions", { parameters: [imported] });
  await expect.poll(stateOf(http(), "imported")).toMatchObject({ state: "running", nats_mode: "events" });
  nats.publish("imported", "event");
  await expect.poll(() => http().get("queues/%2F/imported")).toMatchObject({ messages: 1 });
});
