// What a message costs the AMQP 1.0 engine: one that a publisher sends, which is settled and its credit given again,
// and one that a consumer gets and accepts. A call is a turn of 64 of them, as a busy connection has it.
import { ACCEPTED, encodeFrame, encodeProtocolHeader, FrameWriter, ProtocolId } from "@amqp/codec10";
import { Engine, type Event, type Sender } from "@amqp/engine10";
import { type Figure, nanoseconds } from "./measure.ts";

const TURN = 64;
const MOST = 2 ** 31 - 1;
const BODY = Buffer.alloc(100, "x");

export function measureEngine10(): Figure[] {
  return [
    { name: "engine10: take a message of 100 B, settle it, grant credit", nanoseconds: taking() },
    { name: "engine10: send a message of 100 B, take its outcome", nanoseconds: sending() },
  ];
}

function taking(): number {
  const { turn } = connection();
  const writer = new FrameWriter();
  let id = 0;
  return (
    nanoseconds(() => {
      for (let n = 0; n < TURN; n++) writer.transfer(0, 0, id++ >>> 0, tagOf(n), 0, false, false, BODY);
      return turn(Buffer.concat(writer.take()));
    }) / TURN
  );
}

function sending(): number {
  const { engine, turn } = connection();
  const sender = engine.sessions[0]?.links.find((link): link is Sender => !link.role);
  const windows = { incomingWindow: MOST, nextOutgoingId: 0, outgoingWindow: MOST };
  let sent = 0;
  return (
    nanoseconds(() => {
      const first = sent;
      // A consumer renews its credit and window from time to time.
      const flow = { ...windows, nextIncomingId: sent >>> 0, handle: 1, deliveryCount: sent >>> 0, linkCredit: MOST };
      if (sent % (1024 * TURN) === 0) turn(encodeFrame(0, { type: "flow", ...flow }));
      for (let n = 0; n < TURN; n++) sender?.send(tagOf(n), BODY, n);
      sent += TURN;
      engine.takeOutput();
      const last = sent - 1;
      return turn(encodeFrame(0, { type: "disposition", role: true, first, last, settled: true, state: ACCEPTED }));
    }) / TURN
  );
}

function tagOf(n: number): Uint8Array {
  return Uint8Array.of(0, 0, 0, n);
}

/** A server whose peer sends on handle 0 and receives on handle 1. */
function connection(): { engine: Engine; turn: (octets: Uint8Array) => unknown } {
  const engine = new Engine({ containerId: "server", server: { mechanisms: [], saslOptional: true } });
  const handle = (event: Event) => {
    if (event.type === "open") engine.open();
    else if (event.type === "attach") {
      event.link.accept();
      if (event.link.role) event.link.grant(2 * TURN);
    } else if (event.type === "delivery") {
      event.settle(ACCEPTED);
      event.link.grant(1);
    }
  };
  const turn = (octets: Uint8Array) => {
    engine.feed(octets);
    for (let event = engine.next(); event !== undefined; event = engine.next()) handle(event);
    return engine.takeOutput();
  };
  const target = { type: "target", address: "q" } as const;
  turn(encodeProtocolHeader(ProtocolId.AMQP));
  turn(encodeFrame(0, { type: "open", containerId: "client" }));
  turn(encodeFrame(0, { type: "begin", nextOutgoingId: 0, incomingWindow: MOST, outgoingWindow: MOST }));
  turn(encodeFrame(0, { type: "attach", name: "in", handle: 0, role: false, target, initialDeliveryCount: 0 }));
  turn(encodeFrame(0, { type: "attach", name: "out", handle: 1, role: true, source: { address: "q" } }));
  return { engine, turn };
}
