// Healthy queues with consumers, which get 20 messages a second and record how long those wait.
import { setTimeout as sleep } from "node:timers/promises";
import type { ConfirmChannel } from "amqplib";

export const HEALTHY = 200;
export const EXCHANGE = "amq.topic";
const PROBE_INTERVAL_MS = 50;

let probes = 0;

export class Bystander {
  readonly #channel: ConfirmChannel;
  readonly #queues: number;
  readonly #sentAt: Map<string, number> = new Map();
  #longestMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(channel: ConfirmChannel, queues: number = HEALTHY) {
    this.#queues = queues;
    this.#channel = channel;
  }

  /** Resolves when each queue has delivered. */
  async start(): Promise<void> {
    await this.#channel.prefetch(20);
    for (let index = 0; index < this.#queues; index++)
      await this.#channel.consume(`healthy${index}`, (message) => {
        if (message === null) return;
        this.#channel.ack(message);
        const id = `${message.content}`;
        this.#longestMs = Math.max(
          this.#longestMs,
          performance.now() - (this.#sentAt.get(id) ?? Number.POSITIVE_INFINITY),
        );
        this.#sentAt.delete(id);
      });
    for (let index = 0; index < this.#queues; index++) this.#probe();
    while (this.#sentAt.size > 0) await sleep(10);
    this.#timer = setInterval(() => this.#probe(), PROBE_INTERVAL_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** The longest wait since the previous call, in milliseconds. */
  takeLongest(): number {
    const [oldest = performance.now()] = this.#sentAt.values();
    const longest = Math.max(this.#longestMs, performance.now() - oldest);
    this.#longestMs = 0;
    return longest;
  }

  #probe(): void {
    this.#sentAt.set(`${++probes}`, performance.now());
    this.#channel.publish(EXCHANGE, `order.eu.step${probes % this.#queues}`, Buffer.from(`${probes}`), {
      persistent: true,
    });
  }
}
