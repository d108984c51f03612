// A client of one protocol that keeps sending to a queue and receiving from it, to show when a gateway serves.
import { ServiceBusClient } from "@azure/service-bus";
import { connect } from "amqplib";
import { connectTo, openReceiver, openSender } from "../rhea/links.ts";
import { connectionString } from "../servicebus/entity-file.ts";
import type { Protocol } from "./scenario.ts";

const SEND_INTERVAL_MS = 200;

/** Messages are identified by the time at which they were sent. */
export class Pulse {
  readonly queue: string;
  readonly disconnects: string[] = [];
  readonly #confirmed = new Map<number, number>();
  readonly #received = new Map<number, number>();
  #timer: NodeJS.Timeout | undefined;
  #close: () => unknown = () => undefined;

  private constructor(queue: string) {
    this.queue = queue;
  }

  /** A Service Bus queue must exist already. */
  static async start(protocol: Protocol, port: number, queue: string): Promise<Pulse> {
    const pulse = new Pulse(queue);
    const send = await (protocol === "servicebus" ? pulse.#openServiceBus(port) : pulse.#openAmqp(protocol, port));
    pulse.#timer = setInterval(() => {
      const id = performance.now();
      if (pulse.disconnects.length === 0) send(`${id}`, () => pulse.#confirmed.set(id, performance.now()));
    }, SEND_INTERVAL_MS);
    return pulse;
  }

  /** When the first message that was sent after `time` had been both confirmed and received; infinite until then. */
  servedAfter(time: number): number {
    const later = [...this.#confirmed].filter(([id]) => id > time);
    return Math.min(...later.map(([id, at]) => Math.max(at, this.#received.get(id) ?? Number.POSITIVE_INFINITY)));
  }

  /** The longest times without a confirm and without a delivery since `time`, in milliseconds. */
  longestPauses(time: number): readonly number[] {
    return [this.#confirmed, this.#received].map((events) => {
      const times = [time, ...[...events.values()].filter((at) => at > time), performance.now()];
      return Math.max(...times.map((at, i) => at - (times[i - 1] ?? at)));
    });
  }

  /** Confirmed messages that have not arrived. */
  get missing(): number {
    return [...this.#confirmed.keys()].filter((id) => !this.#received.has(id)).length;
  }

  stopSending(): void {
    clearInterval(this.#timer);
  }

  async close(): Promise<void> {
    this.stopSending();
    await this.#close();
  }

  #receive(body: unknown): void {
    if (!this.#received.has(Number(body))) this.#received.set(Number(body), performance.now());
  }

  async #openAmqp(protocol: Protocol, port: number): Promise<Send> {
    const connection = await connect({ hostname: "127.0.0.1", port });
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue(this.queue);
    if (protocol === "amqp10") return await connection.close().then(() => this.#openAmqp10(port));
    connection.on("error", () => undefined).on("close", (error) => this.disconnects.push(`${error}`));
    this.#close = () => connection.close();
    await channel.consume(this.queue, (message) => {
      if (message === null) return;
      this.#receive(`${message.content}`);
      channel.ack(message);
    });
    return (body, confirmed) => channel.sendToQueue(this.queue, Buffer.from(body), {}, (error) => error ?? confirmed());
  }

  async #openAmqp10(port: number): Promise<Send> {
    const connection = await connectTo(port);
    for (const event of ["connection_error", "disconnected"]) connection.on(event, () => this.disconnects.push(event));
    this.#close = () => connection.close();
    const { receiver } = await openReceiver(connection, `/queues/${this.queue}`);
    receiver.on("message", ({ message }) => this.#receive(message.body));
    const sender = await openSender(connection, `/queues/${this.queue}`);
    const waiting = new WeakMap<object, () => void>();
    sender.on("accepted", ({ delivery }) => waiting.get(delivery)?.());
    return (body, confirmed) => waiting.set(sender.send({ body, durable: true }), confirmed);
  }

  async #openServiceBus(port: number): Promise<Send> {
    const client = new ServiceBusClient(connectionString(port), {
      retryOptions: { maxRetries: 0, retryDelayInMs: 100 },
    });
    this.#close = () => client.close();
    client.createReceiver(this.queue).subscribe({
      processMessage: async ({ body }) => this.#receive(body),
      processError: async () => undefined,
    });
    const sender = client.createSender(this.queue);
    // One at a time, as most applications send.
    let isSending = false;
    return async (body, confirmed) => {
      if (isSending) return;
      isSending = true;
      await sender.sendMessages({ body }).then(confirmed, () => undefined);
      isSending = false;
    };
  }
}

type Send = (body: string, confirmed: () => void) => unknown;
