/**
 * Direct reply-to: a client receives replies at an address of its own, without a queue.
 *
 * A reply is handed over between gateways by NATS itself and is not stored: it is lost if its receiver has gone, or
 * NATS is unavailable. The address names the process and the receiver, both by random ids that nobody can guess.
 */
import { natsNow } from "@amqp/jetstream/util";
import { uniqueId } from "../gateways/gateway-lease.ts";
import type { Reply, ReplyReceiver, ReplyTransport } from "../gateways/rpc.ts";
import type { Delivery } from "../ports/message.ts";
import type { DiscardRecorder } from "../ports/reporting/discards.ts";
import { isReplyAddress, REPLY_TO, type Subscriber } from "../ports/virtual-host.ts";

const PREFIX = `${REPLY_TO}.`;

/** The replies to the clients of one virtual host in this process. */
export class Replies implements ReplyReceiver {
  readonly #transport: ReplyTransport;
  readonly #discards: DiscardRecorder;
  readonly #process: string = uniqueId();
  readonly #clients: Map<string, Subscriber> = new Map<string, Subscriber>();
  #stop: (() => void) | undefined;

  constructor(transport: ReplyTransport, discards: DiscardRecorder) {
    this.#discards = discards;
    this.#transport = transport;
  }

  /** Delivers replies sent to the returned address to the subscriber, until it is closed. */
  open(subscriber: Subscriber): { readonly address: string; close(): void } {
    this.#stop ??= this.#transport.serve(this.#process, this);
    const client = uniqueId();
    this.#clients.set(client, subscriber);
    return { address: toAddress(this.#process, client), close: () => void this.#clients.delete(client) };
  }

  has(client: string): boolean {
    return this.#clients.has(client);
  }

  deliver(client: string, reply: Reply): void {
    const subscriber = this.#clients.get(client);
    const address = toAddress(this.#process, client);
    if (subscriber === undefined) this.#drop(address, reply);
    else subscriber.deliver(toDelivery(address, reply));
  }

  /** Sends a reply; drops it if the address does not exist. */
  send(address: string, reply: Reply): void {
    const [process = "", client = ""] = parse(address);
    if (process === this.#process) this.deliver(client, reply);
    else if (client !== "") this.#transport.send(process, client, reply);
    else this.#drop(address, reply);
  }

  #drop(address: string, reply: Reply): void {
    this.#discards.record({ kind: "exchange", name: "", reason: "unroutable", message: toDelivery(address, reply) });
  }

  /** Whether a client receives replies at that address. */
  async isOpen(address: string): Promise<boolean> {
    const [process = "", client = ""] = parse(address);
    if (process === this.#process) return this.has(client);
    return client !== "" && (await this.#transport.ask(process, client));
  }

  close(): void {
    this.#clients.clear();
    this.#stop?.();
    this.#stop = undefined;
  }
}

function toAddress(process: string, client: string): string {
  return `${PREFIX}${process}.${client}`;
}

const ADDRESS = /^([\w-]{22})\.([\w-]{22})$/;

function parse(address: string): readonly string[] {
  return isReplyAddress(address) ? (ADDRESS.exec(address.slice(PREFIX.length))?.slice(1) ?? []) : [];
}

function toDelivery(address: string, { routingKey = address, properties, format, body }: Reply): Delivery {
  return {
    queue: "",
    sequence: 0,
    exchange: "",
    routingKey,
    properties,
    format,
    body,
    time: natsNow(),
    redelivered: false,
    deliveryCount: 0,
    isPending: false,
    settle: () => undefined,
  };
}
