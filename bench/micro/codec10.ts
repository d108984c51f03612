// The AMQP 1.0 codec against rhea's on the same octets: the frames that a busy connection consists of, and a message.
// rhea keeps its codec in files that are reached by path. It decodes fields when they are asked for, so each call asks
// for those that any receiver needs.
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import {
  ACCEPTED,
  encodeFrame,
  encodeMessage,
  FrameReader,
  FrameWriter,
  Message,
  type PerformativeInput,
} from "@amqp/codec10";
import { type Figure, nanoseconds } from "./measure.ts";

const require = createRequire(import.meta.url);
const CHUNK = 64;
const MAX_FRAME_SIZE = 65_536;

type RheaFields = Readonly<Record<string, unknown>>;
interface RheaFrames {
  read_frame(octets: Buffer): { readonly performative: RheaFields; readonly payload?: Buffer };
  write_frame(frame: object): Buffer;
  amqp_frame(channel: number, performative: object, payload?: Buffer): object;
  transfer(fields: RheaFields): object;
  flow(fields: RheaFields): object;
  disposition(fields: RheaFields): object;
}
interface RheaMessage {
  decode(octets: Buffer): RheaFields;
  accepted(): { described(): object };
}

/** A frame, the fields that a receiver looks at, and how each codec writes it. */
interface Case {
  readonly performative: PerformativeInput & { readonly type: "transfer" | "flow" | "disposition" };
  readonly payload?: Buffer;
  readonly asked: readonly string[];
  readonly write: (writer: FrameWriter) => void;
  readonly fields: RheaFields;
}

export function measureCodec10(): Figure[] {
  const lib = join(dirname(require.resolve("rhea")), "");
  const rhea = require(join(lib, "frames.js")) as RheaFrames;
  const rheaMessage = require(join(lib, "message.js")) as RheaMessage;
  const tag = Buffer.from([0, 0, 0, 7]);
  const message = encodeMessage({
    header: { durable: true },
    properties: { messageId: "order-4711", to: "/queues/orders", contentType: "application/json" },
    applicationProperties: [["region", "eu"]],
    body: Buffer.alloc(100, "x"),
  });
  const cases: readonly Case[] = [
    {
      performative: {
        type: "transfer",
        handle: 0,
        deliveryId: 7,
        deliveryTag: tag,
        messageFormat: 0,
        settled: false,
        more: false,
      },
      payload: message,
      asked: ["handle", "delivery_id", "delivery_tag", "settled", "more", "aborted"],
      write: (writer) => writer.transfer(1, 0, 7, tag, 0, false, false, message),
      fields: { handle: 0, delivery_id: 7, delivery_tag: tag, message_format: 0, settled: false, more: false },
    },
    {
      performative: {
        type: "flow",
        nextIncomingId: 9,
        incomingWindow: 2048,
        nextOutgoingId: 3,
        outgoingWindow: 2048,
        handle: 0,
        deliveryCount: 7,
        linkCredit: 100,
      },
      asked: ["next_incoming_id", "incoming_window", "handle", "delivery_count", "link_credit", "drain", "echo"],
      write: (writer) => writer.flow(1, 9, 2048, 3, 2048, 0, 7, 100),
      fields: {
        next_incoming_id: 9,
        incoming_window: 2048,
        next_outgoing_id: 3,
        outgoing_window: 2048,
        handle: 0,
        delivery_count: 7,
        link_credit: 100,
      },
    },
    {
      performative: { type: "disposition", role: true, first: 7, last: 9, settled: true, state: ACCEPTED },
      asked: ["role", "first", "last", "settled", "state"],
      write: (writer) => writer.disposition(1, true, 7, 9, true, ACCEPTED),
      fields: { role: true, first: 7, last: 9, settled: true, state: rheaMessage.accepted().described() },
    },
  ];

  const figures: Figure[] = [];
  const compare = (name: string, ours: () => unknown, theirs: () => unknown, calls = 1) => {
    const [own, other] = [nanoseconds(ours) / calls, nanoseconds(theirs)];
    figures.push({ name: `${name}: @amqp/codec10`, nanoseconds: own });
    figures.push({ name: `${name}: rhea (${(other / own).toFixed(1)}x)`, nanoseconds: other });
  };
  const reader = new FrameReader({ maxFrameSize: MAX_FRAME_SIZE });
  const writer = new FrameWriter();
  for (const { performative, payload, asked, write, fields } of cases) {
    const frame = encodeFrame(1, performative, payload);
    const chunk = Buffer.concat(Array.from({ length: CHUNK }, () => frame));
    compare(
      `read a ${performative.type}`,
      () => {
        reader.push(chunk);
        let last: unknown;
        for (let next = reader.next(); next !== undefined; next = reader.next()) last = next;
        return last;
      },
      () => {
        const read = rhea.read_frame(chunk.subarray(0, frame.length)).performative; // as its transport does
        let last: unknown;
        for (const field of asked) last = read[field];
        return last;
      },
      CHUNK,
    );
    compare(
      `write a ${performative.type}`,
      () => {
        for (let i = 0; i < CHUNK; i++) write(writer);
        return writer.take();
      },
      () => rhea.write_frame(rhea.amqp_frame(1, rhea[performative.type](fields), payload)),
      CHUNK,
    );
  }
  compare(
    "read a message's properties and body",
    () => {
      const { properties, data } = new Message(message);
      return [properties?.to, data];
    },
    () => rheaMessage.decode(message),
  );
  return figures;
}
