// Handshake, open and close, limits before login, idle time-outs.
import { encodeFrame, type PerformativeInput, SaslCode } from "@amqp/codec10";
import { describe, expect, test } from "vitest";
import { connected, octetByOctet, run, Side, welcome } from "./pair.ts";
import { ATTACH_SENDER, BEGIN, framesOf, HEADER, OPEN, octetsOf, Server } from "./wire.ts";

const INIT: PerformativeInput = { type: "sasl-init", mechanism: "PLAIN", initialResponse: Buffer.from("\0u\0p") };

/** A server on which a client has sent nothing. */
function fresh(options: ConstructorParameters<typeof Side>[0] = {}): Side {
  return new Side({ containerId: "server", server: { mechanisms: ["PLAIN"] }, padded: false, ...options });
}

test("a client logs in by SASL, opens, begins, attaches, sends and is told the outcome", () => {
  const { client, server } = connected();
  const session = client.engine.begin();
  const sender = session.sender("s", { target: { type: "target", address: "q" } });
  const receiver = session.receiver("r", { source: { address: "q" } });
  run(client, server);
  expect(sender.attached && receiver.attached).toBe(true);
  expect(sender.credit).toBe(100);
  sender.send(Buffer.from([1]), Buffer.from("hello"));
  sender.send(Buffer.from([2]), Buffer.from("hello"));
  run(client, server);
  for (const delivery of server.all("delivery")) delivery.settle({ type: "accepted" });
  run(client, server);
  expect(client.told.at(-1)).toBe("outcome accepted settled of 01,02 on sender s");
  client.engine.close();
  run(client, server);
  expect(server.told).toEqual([
    "sasl-init ANONYMOUS -",
    "open client undefined",
    "begin 0",
    "attach receiver s",
    "attach sender r",
    "delivery 0 01 68656c6c6f on receiver s",
    "delivery 1 02 68656c6c6f on receiver s",
    "detach receiver s by peer undefined []",
    "detach sender r by peer undefined []",
    "end 0 by peer undefined",
    "close by peer undefined",
  ]);
});

describe("before the connection is open", () => {
  test("everything may come in one piece, and waits for what the host decides", () => {
    const server = fresh();
    server.feed(octetsOf([HEADER.sasl, INIT, HEADER.amqp, OPEN, BEGIN, ATTACH_SENDER]));
    expect(server.told).toEqual(["sasl-init PLAIN 00750070"]);
    server.engine.authenticated();
    server.pump();
    expect(server.told.slice(1)).toEqual(["open peer undefined"]);
    server.engine.open({ offeredCapabilities: ["ANONYMOUS-RELAY"] });
    server.pump();
    expect(server.told.slice(2)).toEqual(["begin 0", "attach receiver in"]);
    server.last("attach").link.accept();
    const answer = server.take();
    expect(answer.subarray(0, 8)).toEqual(HEADER.sasl);
    expect(answer.includes(HEADER.amqp)).toBe(true);
    expect(framesOf(answer).map(({ type }) => type)).toEqual(["sasl-mechanisms", "sasl-outcome"]);
  });

  test("a login may take several steps", () => {
    const server = fresh({ server: { mechanisms: ["X"] } });
    const client = new Side({ client: { mechanism: "X", response: Buffer.from([0]) } });
    server.handle = (event) => {
      if (event.type === "sasl-init") server.engine.challenge(Buffer.from([1]));
      if (event.type === "sasl-response") server.engine.authenticated();
    };
    client.handle = (event) => {
      if (event.type === "sasl-challenge") client.engine.respond(Buffer.from([2]));
    };
    run(client, server);
    expect(server.told).toEqual(["sasl-init X 00", "sasl-response 02"]);
    client.engine.open();
    run(client, server);
    expect(server.told.at(-1)).toBe("open side undefined");
  });

  test("a refused login is told by its code, and the connection is over", () => {
    const server = fresh();
    server.handle = () => server.engine.authenticated(SaslCode.SYS_TEMP);
    server.feed(octetsOf([HEADER.sasl, INIT]));
    expect(framesOf(server.take()).at(-1)).toMatchObject({ type: "sasl-outcome", code: SaslCode.SYS_TEMP });
    expect(server.engine.closed).toBe(true);
    const client = new Side({ client: { mechanism: "PLAIN" } });
    client.feed(octetsOf([HEADER.sasl, { type: "sasl-mechanisms", saslServerMechanisms: ["PLAIN"] }]));
    client.feed(octetsOf([{ type: "sasl-outcome", code: SaslCode.AUTH }]));
    expect(client.told).toEqual(["close by engine amqp:unauthorized-access"]);
  });

  test("a mechanism that is not on offer is refused, without asking the host", () => {
    const server = fresh();
    server.feed(octetsOf([HEADER.sasl, { ...INIT, mechanism: "ANONYMOUS" } as PerformativeInput]));
    expect(server.told).toEqual(["close by engine amqp:unauthorized-access"]);
    expect(framesOf(server.take()).at(-1)).toMatchObject({ type: "sasl-outcome", code: SaslCode.AUTH });
  });

  test.each([
    ["without SASL where it is required", HEADER.amqp, HEADER.sasl],
    ["in another version", Buffer.from("AMQP\x00\x01\x01\x00", "latin1"), HEADER.sasl],
    ["by TLS", Buffer.from("AMQP\x02\x01\x00\x00", "latin1"), HEADER.sasl],
  ])("a header %s is answered by one that is served", (_, header, answer) => {
    const server = fresh();
    server.feed(header);
    expect(server.take()).toEqual(answer);
    expect(server.told).toEqual(["close by engine amqp:connection:framing-error"]);
    server.feed(octetsOf([OPEN]));
    expect(server.take()).toHaveLength(0);
  });

  test("octets that are no AMQP end it without an answer", () => {
    const server = fresh();
    server.feed(Buffer.from("GET / HTTP/1.1\r\n\r\n"));
    expect(server.take()).toHaveLength(0);
    expect(server.told).toEqual(["close by engine amqp:connection:framing-error"]);
  });

  test("another frame than open is answered by open and close", () => {
    const server = fresh({ server: { mechanisms: [], saslOptional: true } });
    server.feed(octetsOf([HEADER.amqp, BEGIN]));
    expect(framesOf(server.take())).toMatchObject([
      { type: "open", containerId: "server" },
      { type: "close", error: { condition: "amqp:illegal-state" } },
    ]);
  });

  test("the host may refuse it", () => {
    const server = fresh({ server: { mechanisms: [], saslOptional: true } });
    server.feed(octetsOf([HEADER.amqp, OPEN]));
    server.engine.close({ condition: "amqp:not-found", description: "no such vhost" });
    expect(framesOf(server.take())).toMatchObject([
      { type: "open" },
      { type: "close", error: { condition: "amqp:not-found", description: "no such vhost" } },
    ]);
  });

  test.each([
    ["that waits for a login", [HEADER.sasl, INIT, Buffer.alloc(1001)], "sasl-init PLAIN 00750070"],
    ["of frames without a login", [HEADER.sasl, ...Array.from({ length: 130 }, () => encodeFrame(0))], undefined],
  ])("no peer keeps more octets than allowed %s", (_, frames, first) => {
    for (const cut of [undefined, octetByOctet]) {
      const server = fresh({ limits: { handshakeOctets: 1000 } });
      server.feed(octetsOf(frames), cut);
      const told = server.told;
      if (first !== undefined) expect(told.shift()).toBe(first);
      expect(told).toEqual(["close by engine amqp:resource-limit-exceeded"]);
    }
  });

  test.each([
    [100_000, []],
    [2_000_000, ["close by engine amqp:resource-limit-exceeded"]],
  ])("%i octets behind an unanswered open lead to %j", (bytes, events) => {
    const server = fresh({ server: { mechanisms: [], saslOptional: true }, limits: { handshakeOctets: 1000 } });
    server.feed(octetsOf([HEADER.amqp, OPEN, Buffer.alloc(bytes)]));
    expect(server.told).toEqual(["open peer undefined", ...events]);
  });

  test("a max-frame-size below 512 is refused", () => {
    const server = fresh({ server: { mechanisms: [], saslOptional: true } });
    server.feed(octetsOf([HEADER.amqp, { type: "open", containerId: "c", maxFrameSize: 511 }]));
    expect(server.told).toEqual(["close by engine amqp:invalid-field"]);
  });
});

test("what this side allows is what it announces", () => {
  const server = fresh({
    server: { mechanisms: [], saslOptional: true },
    limits: { frameSize: 4096, sessions: 3, links: 5, messageSize: 99, incomingWindow: 7, idleTimeOut: 1234 },
  });
  server.handle = welcome(server);
  server.feed(octetsOf([HEADER.amqp, OPEN, BEGIN, ATTACH_SENDER]));
  expect(framesOf(server.take())).toMatchObject([
    { type: "open", maxFrameSize: 4096, channelMax: 2, idleTimeOut: 1234 },
    { type: "begin", remoteChannel: 0, nextOutgoingId: 0, incomingWindow: 7, handleMax: 4 },
    { type: "attach", name: "in", role: true, maxMessageSize: 99n },
    { type: "flow", handle: 0, linkCredit: 100 },
  ]);
});

test("an error whose description the peer's frames cannot hold is its condition alone", () => {
  const server = new Server();
  server.feed(octetsOf([BEGIN]));
  const small = fresh({ server: { mechanisms: [], saslOptional: true } });
  small.handle = welcome(small);
  small.feed(octetsOf([HEADER.amqp, { type: "open", containerId: "c", maxFrameSize: 512 }]));
  small.take();
  small.engine.close({ condition: "amqp:not-found", description: "x".repeat(600) });
  expect(framesOf(small.take())).toMatchObject([{ error: { condition: "amqp:not-found", description: undefined } }]);
});

describe("idle", () => {
  test("nothing goes before this side has opened, however small the peer's idle-time-out", () => {
    const server = fresh({ server: { mechanisms: [], saslOptional: true } });
    server.feed(octetsOf([HEADER.amqp, { type: "open", containerId: "c", idleTimeOut: 1 }]));
    server.take();
    for (let now = 0; now < 1000; now += 100) server.engine.tick(now);
    expect(server.take()).toHaveLength(0);
  });

  test("a quiet side sends empty frames well within the peer's idle-time-out", () => {
    const server = fresh({ server: { mechanisms: [], saslOptional: true }, limits: { idleTimeOut: 0 } });
    server.handle = welcome(server);
    server.feed(octetsOf([HEADER.amqp, { type: "open", containerId: "c", idleTimeOut: 3000 }]));
    server.take();
    let said = 0;
    for (let now = 0, due: number | undefined; now < 60_000; now = due ?? Number.POSITIVE_INFINITY) {
      due = server.engine.tick(now);
      const output = server.take();
      if (output.length === 0) continue;
      expect(output).toEqual(encodeFrame(0));
      expect(now - said).toBeLessThanOrEqual(2000);
      said = now;
    }
    expect(said).toBeGreaterThan(55_000);
  });

  test("a silent peer is told so after twice the time-out, one that says anything is not", () => {
    const { client, server } = connected({ server: { limits: { idleTimeOut: 1000 } } });
    let now = 0;
    for (let due = server.engine.tick(now); due !== undefined && now < 30_000; due = server.engine.tick(now)) {
      now = due;
      if (now < 10_000) server.feed(encodeFrame(0));
      else if (now < 20_000) server.engine.feed(new Uint8Array()); // the host has stopped reading
      server.take();
    }
    server.pump();
    expect(now).toBeGreaterThanOrEqual(21_000);
    expect(now).toBeLessThan(24_000);
    expect(server.told.at(-1)).toBe("close by engine amqp:resource-limit-exceeded");
    expect(server.engine.tick(now)).toBeUndefined();
    expect(client.engine.closed).toBe(false);
  });
});

test("a transport that ends takes everything with it, told once", () => {
  const { client, server } = connected();
  client.engine.begin().sender("s");
  run(client, server);
  server.events.length = 0;
  server.engine.disconnected();
  server.engine.disconnected();
  server.engine.close();
  server.pump();
  expect(server.told).toEqual([
    "detach receiver s by transport undefined []",
    "end 0 by transport undefined",
    "close by transport undefined",
  ]);
  expect(server.take()).toHaveLength(0);
});

test("a session needs an open connection", () => {
  const { client, server } = connected();
  expect(() => new Side({}).engine.begin()).toThrow("wait for the `open` event");
  server.engine.close();
  run(client, server);
  const told = client.told.length;
  const session = client.engine.begin(); // the host may not have seen the close yet
  expect(session.ended).toBe(true);
  expect(session.sender("s").detached).toBe(true);
  client.pump();
  expect([client.told.length, client.take().length]).toEqual([told, 0]);
});

test("the host is woken once for all that waits until the output is taken", () => {
  let woken = 0;
  const { client, server } = connected({ server: { wake: () => woken++ } });
  client.engine.begin().sender("s");
  run(client, server);
  woken = 0;
  const { link } = server.last("attach");
  link.detach();
  server.engine.close();
  expect(woken).toBe(1);
  server.take();
  expect(woken).toBe(1);
});
