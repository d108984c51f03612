// An AMQP 1.0 client that sends exactly the frames a test names, and records the frames it receives in their order.
import { connect, type Socket } from "node:net";
import {
  type DeliveryState,
  encodeFrame,
  encodeMessage,
  FrameReader,
  type Input,
  type Performative,
  type PerformativeInput,
  toDescribed,
} from "@amqp/codec10";
import { until } from "./patience.ts";
import { tokenFor } from "./servicebus/entity-file.ts";

const WINDOWS = { nextOutgoingId: 0, outgoingWindow: 10_000 } as const;

export class Peer {
  /** The frames of the test's session, and the close. */
  readonly frames: Performative[] = [];
  readonly socket: Socket;
  readonly #window: number;
  #handles: number = 0;
  #deliveries: number = 0;
  #pings: number = 0;
  #pongs: number = 0;
  #coordinator: number | undefined;

  /** `window`: transfer frames of 4 KiB that the gateway may send. */
  constructor(port: number, window: number = 10_000) {
    this.#window = window;
    this.socket = connect(port, "127.0.0.1")
      .setNoDelay(true)
      .on("error", () => undefined);
    const reader = new FrameReader({ maxFrameSize: 4_096 });
    let hasHeader = false;
    this.socket.on("data", (chunk: Buffer) => {
      reader.push(chunk);
      hasHeader ||= reader.nextHeader() !== undefined;
      if (!hasHeader) return;
      for (let frame = reader.next(); frame !== undefined; frame = reader.next()) {
        if (frame.channel > 0) this.#pongs++;
        else if (frame.performative !== undefined) this.frames.push(frame.performative);
      }
    });
    this.socket.write(Buffer.from("AMQP\x00\x01\x00\x00"));
    this.send({ type: "open", containerId: "peer", maxFrameSize: 4_096 });
    this.send({ type: "begin", incomingWindow: window, ...WINDOWS });
  }

  get types(): readonly string[] {
    return this.frames.map(({ type }) => type);
  }

  send(frame: PerformativeInput, payload?: Uint8Array): void {
    this.socket.write(encodeFrame(0, frame, payload));
  }

  /** Resolves when the gateway has read all frames so far. */
  async ping(): Promise<void> {
    this.socket.write(encodeFrame(++this.#pings, { type: "begin", incomingWindow: 1, ...WINDOWS }));
    await until(() => this.#pongs === this.#pings);
  }

  async putToken(port: number): Promise<void> {
    const { audience, token } = tokenFor(port);
    const applicationProperties = [
      ["operation", "put-token"],
      ["type", "servicebus.windows.net:sastoken"],
      ["name", audience],
    ] as const;
    const request = encodeMessage({ applicationProperties, body: { type: "amqp-value", value: token } });
    await this.outcome(this.transfer(await this.sender("$cbs"), request));
  }

  sender(address: string | undefined): Promise<number> {
    return this.#attach({ role: false, target: { type: "target", address } });
  }

  receiver(source: Input<"attach">["source"], isPresettled: boolean = false): Promise<number> {
    return this.#attach({ role: true, source, sndSettleMode: isPresettled ? 1 : 0 });
  }

  flow(handle: number, linkCredit: number, drain: boolean = false, incomingWindow: number = this.#window): void {
    this.send({
      type: "flow",
      ...WINDOWS,
      nextIncomingId: 0,
      incomingWindow,
      handle,
      deliveryCount: 0,
      linkCredit,
      drain,
    });
  }

  /** Returns the delivery-id. */
  transfer(handle: number, message: Uint8Array, fields: Partial<Input<"transfer">> = {}): number {
    const deliveryId = this.#deliveries++;
    const deliveryTag = Buffer.from(`${deliveryId}`);
    for (let at = 0; at < message.length; at += 4_000) {
      const more = at + 4_000 < message.length;
      this.send(
        { type: "transfer", handle, deliveryId, deliveryTag, more, ...fields },
        message.subarray(at, at + 4_000),
      );
    }
    return deliveryId;
  }

  outcome(id: number): Promise<DeliveryState> {
    return until(() => {
      const dispositions = this.frames.filter((frame) => frame.type === "disposition");
      return dispositions.find(({ role, first, last = first }) => role && first <= id && id <= last)?.state ?? false;
    });
  }

  /** Sends a declare or a discharge. */
  async control(request: Parameters<typeof toDescribed>[0]): Promise<DeliveryState> {
    this.#coordinator ??= await this.#attach({ role: false, target: { type: "coordinator" } });
    const body = { type: "amqp-value", value: toDescribed(request) } as const;
    return await this.outcome(this.transfer(this.#coordinator, encodeMessage({ body })));
  }

  async #attach(fields: Omit<Input<"attach">, "type" | "name" | "handle">): Promise<number> {
    const handle = this.#handles++;
    this.send({ type: "attach", name: `link-${handle}`, handle, initialDeliveryCount: 0, ...fields });
    await until(() => this.frames.some((frame) => frame.type === "attach" && frame.handle === handle));
    await this.ping();
    return handle;
  }
}
