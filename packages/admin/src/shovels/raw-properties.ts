/**
 * Passes the properties of messages through amqplib as bytes. Its own conversion rounds 64-bit integers, narrows the
 * types of numbers, damages strings that are not UTF-8 and drops `cluster-id`. It also pauses the reading, for which
 * amqplib has no call.
 *
 * This uses members that amqplib does not document, so its version is pinned and the tests of shovels compare the
 * bytes.
 */
import type { OutgoingMessage } from "@amqp/protocols";
import type { ChannelModel, ConfirmChannel, Message } from "amqplib";

interface Frame {
  readonly size?: number;
  readonly fields?: object;
}

interface Connection {
  /** The received bytes that are not parsed yet. */
  readonly unparsed: { readonly bytes: Buffer };
  readonly channels: readonly { readonly buffer: { write(frame: Buffer): void } }[];
  readonly stream: { emit(event: "readable"): void };
  recvFrame(): Frame | false;
  recvSinceLastCheck: boolean;
  sendMethod(channel: number, method: number, fields: object): void;
  sendContent(channel: number, body: Buffer): void;
}

interface Channel {
  readonly ch: number;
  readonly connection: Connection;
  pushConfirmCallback(callback: (error: Error | null) => void): void;
}

// AMQP 4.2.3 and 4.2.6.1.
const HEADER_FRAME = 2;
const FRAME_END = 0xce;
const PAYLOAD_OFFSET = 7;
const PROPERTIES_OFFSET = PAYLOAD_OFFSET + 12;
const BASIC_CLASS = 60;
const BASIC_PUBLISH = (BASIC_CLASS << 16) | 40;

const received: WeakMap<object, Uint8Array> = new WeakMap();

/** Makes {@link rawPropertiesOf} work for the messages of this connection. */
export function keepRawProperties(model: ChannelModel): void {
  const connection = model.connection as unknown as Connection;
  const receive = connection.recvFrame.bind(connection);
  // It calls itself after each read, so the innermost call has the frame at the start of `rest`.
  connection.recvFrame = () => {
    const rest = connection.unparsed.bytes;
    const frame = receive();
    if (frame && frame.size !== undefined && frame.fields !== undefined && !received.has(frame.fields))
      received.set(frame.fields, rest.subarray(PROPERTIES_OFFSET, PAYLOAD_OFFSET + rest.readUInt32BE(3)));
    return frame;
  };
}

/** Returns a function that stops and resumes reading from the socket, so that TCP holds the broker back. */
export function makePausable(model: ChannelModel): (isPaused: boolean) => void {
  const connection = model.connection as unknown as Connection;
  const receive = connection.recvFrame.bind(connection);
  let wasPaused = false;
  let hasReceived = true;
  connection.recvFrame = () => !wasPaused && receive();
  // The broker's heartbeats are not read either.
  Object.defineProperty(connection, "recvSinceLastCheck", {
    get: () => wasPaused || hasReceived,
    set: (value: boolean) => {
      hasReceived = value;
    },
  });
  return (isPaused) => {
    if (wasPaused && !isPaused) setImmediate(() => connection.stream.emit("readable"));
    wasPaused = isPaused;
  };
}

export function rawPropertiesOf({ properties }: Message): Uint8Array {
  const raw = received.get(properties);
  if (raw === undefined) throw new Error("amqplib delivered a message whose header frame was not seen");
  return raw;
}

/** `confirmed` gets an error for a nack, and if the channel closes first. */
export function publishRaw(
  channel: ConfirmChannel,
  { exchange, routingKey, mandatory, properties, body }: OutgoingMessage,
  confirmed: (error: Error | null) => void,
): void {
  const internal = channel as unknown as Channel;
  const { ch: number, connection } = internal;
  const header = Buffer.alloc(PROPERTIES_OFFSET + properties.length + 1);
  header.writeUInt8(HEADER_FRAME, 0);
  header.writeUInt16BE(number, 1);
  header.writeUInt32BE(header.length - PAYLOAD_OFFSET - 1, 3);
  header.writeUInt16BE(BASIC_CLASS, PAYLOAD_OFFSET);
  header.writeBigUInt64BE(BigInt(body.length), PAYLOAD_OFFSET + 4);
  header.set(properties, PROPERTIES_OFFSET);
  header.writeUInt8(FRAME_END, header.length - 1);
  connection.sendMethod(number, BASIC_PUBLISH, { exchange, routingKey, mandatory, immediate: false });
  connection.channels[number]?.buffer.write(header);
  connection.sendContent(number, Buffer.from(body.buffer, body.byteOffset, body.length));
  internal.pushConfirmCallback(confirmed);
}
