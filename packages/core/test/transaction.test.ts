/** Transactions on a real NATS server: all or nothing, also where the acknowledgements are lost with the gateway. */

import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { JetStream } from "../src/ports/jetstream.ts";
import type { Delivery } from "../src/ports/message.ts";
import type { RoutedMessage, Settlement } from "../src/ports/virtual-host.ts";
import { isRefusal } from "../src/refusals.ts";
import { drain, exchangeSpec, openRig, publish, queueSpec, type Rig, Taker } from "./rig.ts";

let server: NatsServer;
let rig: Rig;
/** Acknowledgements do not reach NATS. */
let isMute = false;

beforeEach(async () => {
  isMute = false;
  server = await startNats();
  rig = await openRig(server.url, { js: muted });
  const client = rig.broker.openClient();
  for (const name of ["from", "to"]) await rig.broker.declareQueue(client, queueSpec(name));
  for (const text of ["0", "1", "2", "3"]) await publish(rig.broker, "", "from", text);
});
afterEach(() => server.stop());

function muted(js: JetStream): JetStream {
  return new Proxy(js, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name, target);
      if (typeof member !== "function") return member;
      return (...given: unknown[]): unknown => (name === "settle" && isMute ? undefined : member.apply(target, given));
    },
  });
}

function message(key: string, text: string, exchange: string = ""): RoutedMessage {
  const route = rig.broker.route(exchange, key);
  if (isRefusal(route)) throw new Error(route.text);
  const properties = new Uint8Array(2);
  return { route, mandatory: true, properties, body: [Buffer.from(text)], format: "amqp-0-9-1" };
}

/** Takes all messages, and moves the first two. */
async function moveTwo(): Promise<void> {
  const taker = await Taker.on(rig.broker, rig.broker.openClient(), "from");
  await expect.poll(() => taker.deliveries.length).toBe(4);
  const settlements = taker.deliveries.slice(0, 2).map((delivery) => ({ delivery, outcome: "complete" }) as Settlement);
  expect(await rig.broker.commit([message("to", "a"), message("to", "b")], settlements)).toBe("stored");
}

describe("a transaction", () => {
  it("publishes and acknowledges", async () => {
    await moveTwo();
    const client = rig.broker.openClient();
    expect(await drain(rig.broker, client, "to")).toEqual(["a", "b"]);
    await rig.close();
    rig = await openRig(server.url);
    expect(await drain(rig.broker, rig.broker.openClient(), "from")).toEqual(["2", "3"]);
    await rig.close();
  });

  it("holds where its gateway dies before NATS has the acknowledgements", async () => {
    const other = await openRig(server.url);
    isMute = true;
    await moveTwo();
    await rig.drop();
    const taker = await Taker.on(other.broker, other.broker.openClient(), "from");
    await expect.poll(() => taker.deliveries.length).toBe(2);
    expect(taker.deliveries.map(({ body }) => Buffer.from(body).toString())).toEqual(["2", "3"]);
    expect(await drain(other.broker, other.broker.openClient(), "to")).toEqual(["a", "b"]);
    await other.close();
  });

  it("fails if another client's transaction has acknowledged the same message, which is not redelivered", async () => {
    const taker = await Taker.on(rig.broker, rig.broker.openClient(), "from", 1);
    await expect.poll(() => taker.deliveries.length).toBe(1);
    const [delivery] = taker.deliveries as [Delivery];
    // As after a server has forgotten that it had delivered it.
    const twice = { ...delivery, queue: "from", sequence: delivery.sequence, isPending: true, settle: () => undefined };
    expect(await rig.broker.commit([message("to", "a")], [{ delivery: twice, outcome: "complete" }])).toBe("stored");
    expect(await rig.broker.commit([message("to", "b")], [{ delivery, outcome: "complete" }])).toBe("lost");
    expect(delivery.isPending).toBe(false);
    expect(await drain(rig.broker, rig.broker.openClient(), "to")).toEqual(["a"]);
    await taker.subscription?.cancel();
    expect(await drain(rig.broker, rig.broker.openClient(), "from")).toEqual(["1", "2", "3"]);
    await rig.close();
  });

  it("publishes to an alternate exchange, and to a client that waits for a reply", async () => {
    const { broker } = rig;
    const client = broker.openClient();
    await broker.declareExchange(exchangeSpec("spare", "fanout"));
    await broker.declareExchange(exchangeSpec("first", "direct", { alternate: "spare" }));
    await broker.bind(client, [{ queue: "to", exchange: "spare", key: "", arguments: "" }]);
    const asking = new Taker();
    const replies = broker.openReplies(asking);
    expect(await broker.commit([message("k", "a", "first"), message(replies.address, "b")], [])).toBe("stored");
    expect(asking.deliveries.map(({ body }) => Buffer.from(body).toString())).toEqual(["b"]);
    const got = await broker.get(client, "to", { acknowledge: true });
    expect(got).toMatchObject({ delivery: { exchange: "first", routingKey: "k", body: Buffer.from("a") } });
    await rig.close();
  });

  it("is refused at once where a message is too large with the headers of a transaction", async () => {
    const text = "x".repeat(rig.js.maxPayload - 10);
    expect(await rig.broker.commit([message("to", "a"), message("to", text)], [])).toBe("refused");
    expect(await drain(rig.broker, rig.broker.openClient(), "to")).toEqual([]);
    await rig.close();
  });

  it("does nothing where a delivery has ended, or a queue is gone", async () => {
    const taker = await Taker.on(rig.broker, rig.broker.openClient(), "from", 1);
    await expect.poll(() => taker.deliveries.length).toBe(1);
    const settlements = taker.deliveries.map((delivery) => ({ delivery, outcome: "complete" }) as Settlement);
    const gone = message("gone", "a");
    expect(await rig.broker.commit([gone], settlements)).toBe("unroutable");
    taker.deliveries[0]?.settle("release");
    expect(await rig.broker.commit([message("to", "a")], settlements)).toBe("lost");
    expect(await drain(rig.broker, rig.broker.openClient(), "to")).toEqual([]);
    await rig.close();
  });
});
