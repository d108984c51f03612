// Links: attach and detach in any order, credit, drain, frames of a message, settlement, stealing.
import type { DeliveryState, PerformativeInput } from "@amqp/codec10";
import { describe, expect, test } from "vitest";
import { type Event, LinkRegistry, type Sender } from "../src/index.ts";
import { connected, run, Side, welcome } from "./pair.ts";
import { ATTACH_RECEIVER, ATTACH_SENDER, BEGIN, framesOf, HEADER, OPEN, octetsOf, Server } from "./wire.ts";

const tag = (n: number) => Buffer.from([n]);
const transfer = (deliveryId: number, fields: object = {}): PerformativeInput => ({
  type: "transfer",
  handle: 0,
  deliveryId,
  deliveryTag: tag(deliveryId),
  ...fields,
});
const flow = (linkCredit: number | undefined, fields: object = {}): PerformativeInput => ({
  type: "flow",
  incomingWindow: 100,
  nextIncomingId: 0,
  nextOutgoingId: 0,
  outgoingWindow: 100,
  handle: 1,
  deliveryCount: 0,
  linkCredit,
  ...fields,
});

/** A server whose peer has attached a receiver, and the server's sender. */
function sending(options: ConstructorParameters<typeof Server>[0] = {}): { server: Server; sender: Sender } {
  const server = new Server(options);
  server.answer(BEGIN, ATTACH_RECEIVER);
  return { server, sender: server.last("attach").link as Sender };
}

describe("attach and detach", () => {
  test("an unknown address is refused by an attach without terminus and a detach", () => {
    const server = new Server();
    server.handle = (event) => {
      if (event.type === "attach") event.link.refuse({ condition: "amqp:not-found" });
    };
    expect(server.answer(BEGIN, ATTACH_SENDER, ATTACH_RECEIVER).slice(1)).toMatchObject([
      { type: "attach", name: "in", role: true, source: undefined, target: undefined },
      { type: "detach", handle: 0, closed: true, error: { condition: "amqp:not-found" } },
      { type: "attach", name: "out", role: false, source: undefined, target: undefined, initialDeliveryCount: 0 },
      { type: "detach", handle: 1, closed: true, error: { condition: "amqp:not-found" } },
    ]);
    expect(server.answer({ type: "detach", handle: 0, closed: true })).toEqual([]);
    expect(server.told.at(-1)).toBe("detached receiver in");
  });

  test("a peer may detach before it is answered; a late answer says nothing more", () => {
    const server = new Server();
    server.handle = () => {};
    const answer = server.answer(BEGIN, ATTACH_SENDER, { type: "detach", handle: 0, closed: true });
    expect(answer.map(({ type }) => type)).toEqual(["begin", "attach", "detach"]);
    const { link } = server.last("attach");
    link.accept();
    link.refuse({ condition: "amqp:not-found" });
    expect(server.take()).toHaveLength(0);
    expect(server.told.at(-1)).toBe("detach receiver in by peer closed undefined []");
  });

  test("a host knows before it answers whether messages are settled by being sent", () => {
    const server = new Server();
    const modes: boolean[] = [];
    server.handle = (event) => {
      if (event.type === "attach") modes.push((event.link as Sender).presettled);
    };
    server.answer(BEGIN, { ...ATTACH_RECEIVER, sndSettleMode: 1 } as PerformativeInput);
    server.answer({ ...ATTACH_RECEIVER, name: "other", handle: 2 } as PerformativeInput);
    expect(modes).toEqual([true, false]);
  });

  test("a host that answers a detach itself does so when it has finished, and may say what failed", () => {
    const { server, sender } = sending();
    sender.answersDetach = true;
    const detach: PerformativeInput = { type: "detach", handle: 1, closed: true };
    expect(server.answer(detach)).toEqual([]);
    expect(server.told.at(-1)).toBe("detach sender out by peer closed undefined []");
    // The peer's handle is free, this side's is not yet.
    expect(server.answer({ ...ATTACH_RECEIVER, name: "next" } as PerformativeInput)).toMatchObject([
      { type: "attach", name: "next", handle: 0 },
    ]);
    sender.detach({ condition: "amqp:resource-locked" });
    sender.detach();
    expect(server.answer()).toMatchObject([
      { type: "detach", handle: 1, error: { condition: "amqp:resource-locked" } },
    ]);
  });

  test("a link counts until its host has answered the detach", () => {
    const server = new Server({ limits: { links: 2 } });
    server.also((event) => {
      if (event.type === "attach") event.link.answersDetach = true;
    });
    server.answer(BEGIN);
    const attach: PerformativeInput = { ...ATTACH_RECEIVER, handle: 0 } as PerformativeInput;
    const detach: PerformativeInput = { type: "detach", handle: 0, closed: true };
    server.answer(attach, detach);
    const { link } = server.last("attach");
    server.answer({ ...attach, name: "second" } as PerformativeInput, detach);
    link.detach();
    expect(server.answer({ ...attach, name: "third" } as PerformativeInput)).toMatchObject([
      { type: "detach" },
      { type: "attach", name: "third" },
    ]);
    const refused = server.answer(detach, { ...attach, name: "fourth" } as PerformativeInput);
    expect(refused).toMatchObject([{ type: "end", error: { condition: "amqp:resource-limit-exceeded" } }]);
    const next = server.answer({ type: "end" }, BEGIN, attach, {
      ...attach,
      name: "other",
      handle: 1,
    } as PerformativeInput);
    expect(next.map(({ type }) => type)).toEqual(["begin", "attach", "attach"]);
  });

  test("nothing is written on a channel whose session the peer has ended", () => {
    const server = new Server();
    server.handle = () => {};
    expect(server.answer(BEGIN, ATTACH_SENDER, { type: "end" }).map(({ type }) => type)).toEqual(["begin", "end"]);
    const { link } = server.last("attach");
    link.accept();
    link.detach();
    link.session.end();
    expect(server.take()).toHaveLength(0);
  });

  test("what was under way when this side detached is dropped, and the handle is free again after the peer's detach", () => {
    const server = new Server();
    server.answer(BEGIN, ATTACH_SENDER);
    server.last("attach").link.detach({ condition: "amqp:resource-deleted" });
    const detach: PerformativeInput = { type: "detach", handle: 0, closed: true };
    const answer = server.answer(transfer(0), transfer(1), detach, ATTACH_SENDER, transfer(2));
    expect(answer.map(({ type }) => type)).toEqual(["detach", "attach", "flow"]);
    expect(server.all("delivery").map(({ id }) => id)).toEqual([2]);
  });

  test("a link and one with the same name in the other direction are two", () => {
    const server = new Server();
    server.answer(BEGIN, ATTACH_SENDER, { ...ATTACH_RECEIVER, name: "in" } as PerformativeInput);
    expect(server.told.slice(-2)).toEqual(["attach receiver in", "attach sender in"]);
    expect(server.last("begin").session.links).toHaveLength(2);
  });

  test("two links of one name and direction are two, unless the host claims the name", () => {
    const server = new Server();
    server.answer(BEGIN, ATTACH_RECEIVER, { ...ATTACH_RECEIVER, handle: 2 } as PerformativeInput);
    expect(server.last("begin").session.links).toHaveLength(2);
    expect(server.told.slice(-2)).toEqual(["attach sender out", "attach sender out"]);
  });

  test("a link whose name is claimed is stolen from where it was, by connections of one registry", () => {
    const registry = new LinkRegistry();
    const sides = [registry, registry, new LinkRegistry()].map((links) => {
      const side = new Side({ containerId: "server", server: { mechanisms: [], saslOptional: true } });
      const handle = welcome(side);
      side.handle = (event: Event) => {
        if (event.type === "attach") links.claim(event.link);
        handle(event);
      };
      side.feed(octetsOf([HEADER.amqp, OPEN, BEGIN, ATTACH_SENDER]));
      return side;
    });
    for (const side of sides) side.pump();
    expect(sides.map(({ told }) => told.at(-1))).toEqual([
      "detach receiver in by engine amqp:link:stolen []",
      "attach receiver in",
      "attach receiver in",
    ]);
    expect(registry.size).toBe(1);
    sides[1]?.engine.disconnected();
    expect(registry.size).toBe(0);
  });
});

describe("credit", () => {
  test("messages may be sent as the peer grants, counted from what it has seen", () => {
    const { server, sender } = sending();
    expect(sender.send(tag(0), Buffer.from("m"))).toBeUndefined();
    server.answer(flow(3));
    expect(server.told.at(-1)).toBe("credit 3 on sender out");
    for (let n = 0; n < 3; n++) expect(sender.send(tag(n), Buffer.from("m"))).toBeDefined();
    expect(sender.send(tag(3), Buffer.from("m"))).toBeUndefined();
    server.answer(flow(3, { deliveryCount: 2 }));
    expect(sender.credit).toBe(2);
    server.answer(flow(1, { deliveryCount: 1 })); // lowered with messages under way
    expect(sender.credit).toBe(0);
  });

  test("a message whose credit was reserved is sent though the credit is lowered", () => {
    const { server, sender } = sending();
    expect(sender.reserve()).toBe(false);
    server.answer(flow(3));
    expect(sender.reserve()).toBe(true);
    server.answer(flow(1));
    expect(sender.credit).toBe(0);
    expect(sender.send(tag(0), Buffer.from("m"), undefined, { isReserved: true })).toBeDefined();
    server.answer(flow(1, { deliveryCount: 1 }));
    expect(sender.credit).toBe(1);
  });

  test("credit that came before the answer to attach counts", () => {
    const server = new Server();
    server.handle = () => {};
    server.answer(BEGIN, ATTACH_RECEIVER, flow(5));
    const link = server.last("attach").link as Sender;
    expect(server.told.at(-1)).toBe("attach sender out");
    expect(link.credit).toBe(0);
    link.accept();
    server.pump();
    expect(server.told.at(-1)).toBe("credit 5 on sender out");
  });

  test("draining is answered when the host has sent what there is", () => {
    const { server, sender } = sending();
    expect(server.answer(flow(5, { drain: true, echo: true }))).toEqual([]);
    expect(server.told.at(-1)).toBe("credit 5 draining on sender out");
    sender.send(tag(0), Buffer.from("m"));
    sender.drained();
    expect(server.answer()).toMatchObject([
      { type: "transfer" },
      { type: "flow", handle: 1, deliveryCount: 5, linkCredit: 0, drain: true },
    ]);
    expect(server.answer(flow(0, { deliveryCount: 5, drain: true }))).toMatchObject([{ type: "flow", linkCredit: 0 }]);
  });

  test("a link that the host has detached drains no more, before its peer has answered that", () => {
    const { server, sender } = sending();
    server.answer(flow(5, { drain: true }));
    sender.detach();
    sender.drained();
    expect(sender.draining).toBe(false);
  });

  test("draining is answered where messages use up the credit, also those whose credit was reserved", () => {
    const { server, sender } = sending();
    server.answer(flow(2, { drain: true }));
    for (let n = 0; n < 2; n++) sender.send(tag(n), Buffer.from("m"));
    const drained = { type: "flow", deliveryCount: 2, linkCredit: 0, drain: true };
    expect(server.answer()).toMatchObject([{ type: "transfer" }, { type: "transfer" }, drained]);
    sender.drained();
    expect(server.answer()).toEqual([]);
    server.answer(flow(2, { deliveryCount: 2, drain: true }));
    for (let n = 0; n < 2; n++) sender.reserve();
    for (let n = 0; n < 2; n++) sender.send(tag(n), Buffer.from("m"), undefined, { isReserved: true });
    expect(server.answer()).toMatchObject([{ type: "transfer" }, { type: "transfer" }]);
    sender.drained();
    expect(server.answer()).toMatchObject([{ ...drained, deliveryCount: 4 }]);
  });

  test.each([{ drain: true }, { echo: true }])("the answer to a flow with %o follows reserved messages", (fields) => {
    const { server, sender } = sending();
    server.answer(flow(2));
    for (let n = 0; n < 2; n++) sender.reserve();
    expect(server.answer(flow(2, fields))).toEqual([]);
    for (let n = 0; n < 2; n++) sender.send(tag(n), Buffer.from("m"), undefined, { isReserved: true });
    expect(server.answer().map(({ type }) => type)).toEqual(["transfer", "transfer", "flow"]);
  });

  test.each(["host", "peer"])("a detach by the %s follows reserved messages that wait for the window", (by) => {
    const { server, sender } = sending();
    sender.awaitsReserved = true;
    server.answer(flow(5, { incomingWindow: 1 }));
    for (let n = 0; n < 3; n++) sender.reserve();
    if (by === "host") sender.detach();
    expect(by === "host" ? server.answer() : server.answer({ type: "detach", handle: 1 })).toEqual([]);
    expect(sender.reserve()).toBe(false);
    for (let n = 0; n < 2; n++) sender.send(tag(n), Buffer.from("m"), undefined, { isReserved: true });
    sender.cancelReservation();
    expect(server.answer().map(({ type }) => type)).toEqual(["transfer"]);
    const rest = server.answer(flow(undefined, { handle: undefined, nextIncomingId: 1 }));
    expect(rest.map(({ type }) => type)).toEqual(["transfer", "detach"]);
  });

  test("an answer to drain waits behind messages that wait for the session's window", () => {
    const { server, sender } = sending();
    server.answer(flow(5, { incomingWindow: 1, drain: true }));
    for (let n = 0; n < 3; n++) sender.send(tag(n), Buffer.from("m"));
    sender.drained();
    expect(server.answer().map(({ type }) => type)).toEqual(["transfer"]);
    expect(sender.credit).toBe(0);
    const rest = server.answer(flow(undefined, { handle: undefined, nextIncomingId: 1 }));
    expect(rest.map(({ type }) => type)).toEqual(["transfer", "transfer", "flow"]);
    expect(rest.at(-1)).toMatchObject({ deliveryCount: 5, linkCredit: 0, nextOutgoingId: 3 });
  });

  test("echo is answered, for a session and for either end of a link", () => {
    const { server } = sending();
    server.answer(ATTACH_SENDER);
    expect(server.answer(flow(undefined, { handle: undefined, echo: true }))).toMatchObject([{ handle: undefined }]);
    expect(server.answer(flow(7, { echo: true }))).toMatchObject([{ handle: 1, deliveryCount: 0, linkCredit: 7 }]);
    expect(server.answer(flow(undefined, { handle: 0, echo: true }))).toMatchObject([{ handle: 0, linkCredit: 100 }]);
  });

  test("a client drains, and hears when the credit is used up", () => {
    const { client, server } = connected();
    const receiver = client.engine.begin().receiver("r");
    receiver.grant(10);
    run(client, server);
    const sender = server.last("credit").link;
    server.handle = (event) => {
      if (event.type !== "credit" || !event.link.draining) return;
      event.link.send(tag(1), Buffer.from("m"));
      event.link.drained();
    };
    receiver.drain();
    run(client, server);
    expect(client.told.slice(-2)).toEqual(["delivery 0 01 6d on receiver r", "drained receiver r"]);
    expect([receiver.credit, sender.credit]).toEqual([0, 0]);
    receiver.grant(2);
    run(client, server);
    expect([sender.credit, sender.draining]).toEqual([2, false]);
  });

  test("credit granted in a turn leaves in one flow, with the settlements before it", () => {
    const server = new Server();
    server.answer(BEGIN, ATTACH_SENDER);
    server.also((event) => {
      if (event.type !== "delivery") return;
      event.settle({ type: "accepted" });
      event.link.grant(1);
    });
    expect(server.answer(transfer(0), transfer(1), transfer(2))).toMatchObject([
      { type: "disposition", role: true, first: 0, last: 2, settled: true, state: { type: "accepted" } },
      { type: "flow", handle: 0, deliveryCount: 3, linkCredit: 100 },
    ]);
  });
});

describe("the session's window", () => {
  test("is opened again when half of it is used", () => {
    const server = new Server({ limits: { incomingWindow: 4 } });
    server.answer(BEGIN, ATTACH_SENDER);
    expect(server.answer(transfer(0))).toEqual([]);
    expect(server.answer(transfer(1))).toMatchObject([
      { type: "flow", handle: undefined, nextIncomingId: 2, incomingWindow: 4 },
    ]);
  });

  test("stays closed to a peer that leaves too much unsettled", () => {
    const server = new Server({ limits: { incomingWindow: 4, unsettled: 3 } });
    server.answer(BEGIN, ATTACH_SENDER);
    server.answer(...[0, 1, 2, 3].map((id) => transfer(id)));
    expect(server.answer(transfer(4), transfer(5))).toEqual([]);
    const [first] = server.all("delivery");
    expect(server.answer(transfer(6)).at(-1)).toMatchObject({
      type: "end",
      error: { condition: "amqp:session:window-violation" },
    });
    first?.settle({ type: "accepted" });
    expect(server.take()).toHaveLength(0);
  });

  test("holds messages back, whole and in part", () => {
    const { server, sender } = sending({ limits: { frameSize: 512 } });
    server.answer(flow(9, { incomingWindow: 2 }));
    sender.send(tag(0), [Buffer.alloc(300, "a"), Buffer.alloc(700, "b")]);
    sender.send(tag(1), Buffer.from("c"));
    const sent = server.answer();
    expect(sent).toMatchObject([
      { deliveryId: 0, more: true },
      { deliveryId: undefined, more: true },
    ]);
    sent.push(...server.answer(flow(undefined, { handle: undefined, nextIncomingId: 2 })));
    expect(sent.slice(2)).toMatchObject([
      { deliveryId: undefined, more: false },
      { deliveryId: 1, more: false },
    ]);
    const payloads = sent.map(({ payload }) => payload);
    expect(payloads.slice(0, 3).join("")).toBe("a".repeat(300) + "b".repeat(700));
    expect(server.told.at(-1)).toBe("credit 7 on sender out");
  });
});

describe("a flow for a link that is over", () => {
  test("opens the session's window for the others", () => {
    const { server, sender } = sending();
    server.answer({ ...ATTACH_RECEIVER, name: "other", handle: 2 } as PerformativeInput);
    server.answer(flow(2, { incomingWindow: 1 }));
    sender.send(tag(0), Buffer.from("a"));
    sender.send(tag(1), Buffer.from("b"));
    server.last("attach").link.detach();
    expect(server.answer().map(({ type }) => type)).toEqual(["transfer", "detach"]);
    expect(server.answer(flow(5, { handle: 2, nextIncomingId: 1 }))).toMatchObject([
      { type: "transfer", payload: "b" },
    ]);
  });
});

describe("messages of several frames", () => {
  test("never exceed what the peer takes, whatever stands before their octets", () => {
    const { server, sender } = sending({ limits: { frameSize: 512 }, padded: true });
    server.answer(flow(2));
    const state = { type: "transactional-state", txnId: Buffer.alloc(32, 1) } as const;
    const message = Buffer.alloc(2000, "x");
    sender.send(Buffer.alloc(32, 2), message, undefined, { state, messageFormat: 2 ** 32 - 1 });
    sender.send(Buffer.alloc(32, 3), message, undefined, { messageFormat: 2 ** 32 - 1 });
    const output = server.take();
    const sizes: number[] = [];
    for (let at = 0; at < output.length; at += output.readUInt32BE(at)) sizes.push(output.readUInt32BE(at));
    expect(Math.max(...sizes)).toBeLessThanOrEqual(512);
    const frames = framesOf(output);
    expect(frames[0]).toMatchObject({ type: "transfer", deliveryId: 0, messageFormat: 2 ** 32 - 1, state });
    expect(frames.map(({ payload }) => payload).join("")).toBe("x".repeat(4000));
  });

  test("may alternate between links, and come whole", () => {
    const server = new Server();
    const other = { ...ATTACH_SENDER, name: "other", handle: 5 } as PerformativeInput;
    server.answer(BEGIN, ATTACH_SENDER, other);
    const rest = (handle: number, more: boolean): PerformativeInput => ({ type: "transfer", handle, more });
    server.answer(
      [transfer(0, { more: true }), "a"],
      [transfer(1, { handle: 5, more: true, settled: true }), "x"],
      [rest(0, true), "b"],
      [rest(5, false), "y"],
      [rest(0, false), "c"],
    );
    expect(server.told.slice(-2)).toEqual([
      "delivery 1 01 settled 7879 on receiver other",
      "delivery 0 00 616263 on receiver in",
    ]);
  });

  test("that the peer aborts are dropped, and their credit is given again", () => {
    const server = new Server({}, 1);
    server.answer(BEGIN, ATTACH_SENDER);
    const aborted = server.answer([transfer(0, { more: true }), "a"], { type: "transfer", handle: 0, aborted: true });
    expect(aborted).toMatchObject([{ type: "flow", deliveryCount: 1, linkCredit: 1 }]);
    server.answer(transfer(1));
    expect(server.all("delivery").map(({ id }) => id)).toEqual([1]);
  });

  test("that are too large are counted and not kept where the host answers them, and the link goes on", () => {
    const server = new Server({ limits: { messageSize: 1000, assembling: 1000 } });
    server.also((event) => {
      if (event.type === "attach" && event.link.role) event.link.answersOversized = true;
    });
    server.answer(BEGIN, ATTACH_SENDER);
    const part = [{ type: "transfer", handle: 0, more: true }, "x".repeat(600)] as const;
    const last = { type: "transfer", handle: 0 } as const;
    server.answer([transfer(0, { more: true }), "x"], part, part, part, last, [transfer(1), "x".repeat(1001)]);
    server.answer([transfer(2, { more: true }), "x".repeat(400)], part, last);
    const sizes = server.all("delivery").map(({ size, message }) => [size, message.length]);
    expect(sizes).toEqual([
      [1801, 0],
      [1001, 0],
      [1000, 1000],
    ]);
    expect(server.all("detach")).toEqual([]);
  });

  test("may not fill the memory, over all links", () => {
    const server = new Server({ limits: { assembling: 1000 } });
    server.answer(BEGIN, ATTACH_SENDER, { ...ATTACH_SENDER, name: "other", handle: 5 } as PerformativeInput);
    const part = (id: number, handle: number) => [transfer(id, { handle, more: true }), "x".repeat(600)] as const;
    const refused = { type: "detach", handle: 5, error: { condition: "amqp:resource-limit-exceeded" } };
    expect(server.answer(part(0, 0), part(1, 5))).toMatchObject([refused]);
    server.answer({ type: "transfer", handle: 0 }); // complete: there is room again
    expect(server.answer(part(2, 0))).toEqual([]);
  });
});

describe("settlement", () => {
  const ACCEPTED: DeliveryState = { type: "accepted" };
  const disposition = (first: number, fields: object = {}): PerformativeInput => ({
    type: "disposition",
    role: true,
    first,
    settled: true,
    ...fields,
  });

  /** A server that has sent messages 0 to 4. */
  function sent(): { server: Server; sender: Sender } {
    const { server, sender } = sending();
    server.answer(flow(10));
    for (let n = 0; n < 5; n++) sender.send(tag(n), Buffer.from("m"), n);
    server.answer();
    return { server, sender };
  }

  test("a range settles what is there of it, however wide it is", () => {
    const { server, sender } = sent();
    server.answer(disposition(2, { state: ACCEPTED }));
    server.answer(disposition(1, { last: 2 ** 31, state: ACCEPTED }));
    expect(server.told.slice(-2)).toEqual([
      "outcome accepted settled of 02 on sender out",
      "outcome accepted settled of 01,03,04 on sender out",
    ]);
    expect(sender.unsettled).toBe(1);
    expect(server.last("outcome").deliveries.map(({ context }) => context)).toEqual([1, 3, 4]);
  });

  test("what is settled without an outcome has the source's default one, or is released", () => {
    const { server } = sent();
    server.answer(disposition(0));
    expect(server.last("outcome").state).toEqual({ type: "released" });
    server.answer(disposition(1, { state: { type: "received", sectionNumber: 0, sectionOffset: 0n } }));
    expect(server.last("outcome").state).toEqual({ type: "released" });
    const rejected = new Server();
    const source = { address: "q", defaultOutcome: { type: "rejected" } };
    rejected.answer(BEGIN, { ...ATTACH_RECEIVER, source } as PerformativeInput, flow(1));
    (rejected.last("attach").link as Sender).send(tag(0), Buffer.from("m"));
    rejected.answer(disposition(0));
    expect(rejected.last("outcome").state).toMatchObject({ type: "rejected" });
  });

  test("what is not settled when its link ends is the host's again", () => {
    const { server } = sent();
    server.answer(disposition(1, { state: ACCEPTED }), { type: "detach", handle: 1, closed: true });
    expect(server.told.at(-1)).toBe("detach sender out by peer closed undefined [00,02,03,04]");
  });

  test("an outcome that comes unsettled is settled by the host", () => {
    const { server } = sent();
    server.answer(disposition(0, { last: 3, settled: false, state: ACCEPTED }));
    expect(server.told.at(-1)).toBe("outcome accepted of 00,01,02,03 on sender out");
    for (const delivery of server.last("outcome").deliveries) delivery.settle();
    expect(server.answer()).toMatchObject([{ type: "disposition", role: false, first: 0, last: 3, settled: true }]);
  });

  test("a peer that settles second hears the outcome first", () => {
    const server = new Server();
    server.answer(BEGIN, { ...ATTACH_SENDER, rcvSettleMode: 1 } as PerformativeInput);
    server.answer(transfer(0));
    server.last("delivery").settle({ type: "accepted" });
    expect(server.answer()).toMatchObject([{ type: "disposition", role: true, first: 0, settled: false }]);
    // It may never settle: its frame is not held until then.
    const { message, tag: own } = server.last("delivery");
    expect([message.length, own.buffer.byteLength]).toEqual([0, own.length]);
    server.answer(disposition(0, { role: false }));
    expect(server.told.at(-1)).toBe("settled undefined 00 on receiver in");
    server.last("delivery").settle({ type: "accepted" });
    expect(server.answer()).toEqual([]);
  });

  test("a receiver decides who settles first, whatever its peer asks for", () => {
    const server = new Server();
    server.handle = (event) => {
      if (event.type !== "attach" || !event.link.role) return;
      event.link.accept({ rcvSettleMode: 0 });
      event.link.grant(1);
    };
    server.answer(BEGIN, { ...ATTACH_SENDER, rcvSettleMode: 1 } as PerformativeInput, transfer(0));
    server.last("delivery").settle(ACCEPTED);
    expect(server.answer()).toMatchObject([{ type: "disposition", settled: true }]);
  });

  test("messages to a peer that wants them settled are sent so, and have no outcome", () => {
    const server = new Server();
    server.answer(BEGIN, { ...ATTACH_RECEIVER, sndSettleMode: 1 } as PerformativeInput, flow(5));
    const sender = server.last("attach").link as Sender;
    sender.send(tag(0), Buffer.from("m"));
    expect(server.answer()).toMatchObject([{ type: "transfer", settled: true }]);
    expect(sender.unsettled).toBe(0);
  });

  test("what one session settles lets another one go on that was held up", () => {
    const { server, sender } = sending({ limits: { unsettled: 4, incomingWindow: 2 } });
    const names = [ATTACH_SENDER, ATTACH_RECEIVER].map((attach, n) => ({ ...attach, name: `other-${n}` }));
    const second = octetsOf([BEGIN, ...(names as PerformativeInput[]), flow(10)], 1);
    server.answer(flow(10), ATTACH_SENDER, second);
    const other = server.last("attach").link as Sender;
    for (let n = 0; n < 4; n++) other.send(tag(n), Buffer.from("m"));
    sender.send(tag(9), Buffer.from("m"));
    expect([sender.credit, other.credit]).toEqual([0, 0]);
    server.answer(octetsOf([disposition(0, { last: 3, state: ACCEPTED })], 1));
    expect(server.told.slice(-2)).toEqual(["credit 3 on sender other-1", "credit 3 on sender out"]);

    server.answer(...[0, 1].map((id) => transfer(id)), octetsOf([transfer(0), transfer(1)], 1));
    const flows = () => server.answer().filter(({ type }) => type === "flow");
    server.feed(octetsOf([transfer(2)], 1));
    expect(flows()).toEqual([]); // 4 were unsettled: the window stays as it is
    for (const delivery of server.all("delivery").slice(0, 2)) delivery.settle(ACCEPTED);
    expect(flows()).toMatchObject([{ channel: 1, incomingWindow: 2 }]);
  });

  test("senders have no credit while too much is unsettled", () => {
    const { server, sender } = sending({ limits: { unsettled: 4 } });
    server.answer(flow(10));
    expect(sender.credit).toBe(4);
    for (let n = 0; n < 4; n++) sender.send(tag(n), Buffer.from("m"));
    expect(sender.credit).toBe(0);
    server.answer(disposition(0, { state: ACCEPTED }));
    expect(sender.credit).toBe(0);
    server.answer(disposition(1, { state: ACCEPTED }));
    expect(server.told.at(-1)).toBe("credit 2 on sender out");
  });
});
