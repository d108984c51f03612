// Publishes, consumes and counts the messages of a trial.
import { equal, ok } from "node:assert/strict";
import type { Channel, ConsumeMessage, Options } from "amqplib";
import { until } from "../../e2e/harness/patience.ts";
import { type Login, type Trial, times, uniqueName } from "./trial.ts";

export const BODY: Buffer = Buffer.alloc(1_024, "x");
/** The messages of a batch at the usual size. */
export const BATCH = 4_000;
const MAX_UNCONFIRMED = 500;

export interface Message extends Options.Publish {
  readonly exchange?: string;
  readonly key?: string;
  readonly body?: Buffer;
}
export type Messages = (index: number) => Message;

export interface Consumers extends Login {
  readonly prefetch?: number;
  readonly args?: object;
  settle?(channel: Channel, message: ConsumeMessage): void;
}

/** Counts arrivals, and fails the trial if it ends with more than the row has waited for. */
export class Arrivals {
  #count = 0;
  #expected = 0;
  #wake: (() => void) | undefined;

  constructor(trial: Trial) {
    trial.defer(() => equal(this.#count, this.#expected, `${this.#count} of ${this.#expected} messages arrived`));
  }

  readonly add = (): void => {
    if (++this.#count === this.#expected) this.#wake?.();
  };

  /** Waits for `count` arrivals beyond those of earlier calls. */
  next(count: number): Promise<void> {
    this.#expected += count;
    return new Promise((resolve) => {
      this.#wake = resolve;
      if (this.#count >= this.#expected) resolve();
    });
  }
}

/** Publishes persistent messages with a window of confirms. Resolves to the number that the broker refused. */
export async function offer(trial: Trial, count: number, messages: Messages, channel = trial.channel): Promise<number> {
  let [sent, answered, refused] = [0, 0, 0];
  await new Promise<void>((resolve) => {
    const fillWindow = (): void => {
      while (sent < count && sent - answered < MAX_UNCONFIRMED) {
        const { exchange = "", key = "", body = BODY, ...options } = messages(sent++);
        channel.publish(exchange, key, body, { persistent: true, ...options }, onAnswer);
      }
    };
    const onAnswer = (error: unknown): void => {
      if (error) refused++;
      if (++answered === count) resolve();
      else if (sent - answered === MAX_UNCONFIRMED / 2) setImmediate(fillWindow);
    };
    fillWindow();
  });
  return refused;
}

export async function publish(...offered: Parameters<typeof offer>): Promise<void> {
  equal(await offer(...offered), 0, "the broker refused messages");
}

export async function filledQueue(trial: Trial, count: number, args?: object): Promise<string> {
  const key = await trial.queue(args);
  await publish(trial, count, () => ({ key }));
  return key;
}

/** Starts a consumer for each of the queues, on a connection of their own. */
export async function consume(trial: Trial, queues: readonly string[], options: Consumers = {}): Promise<Arrivals> {
  const arrivals = new Arrivals(trial);
  const channel = await (await trial.connect(options)).createChannel();
  await channel.prefetch(options.prefetch ?? 100);
  const onMessage = (message: ConsumeMessage | null): void => {
    if (message === null) return;
    if (options.settle === undefined) channel.ack(message);
    else options.settle(channel, message);
    arrivals.add();
  };
  for (const queue of queues) await channel.consume(queue, onMessage, { arguments: options.args });
  return arrivals;
}

/** Times publishing and consuming at once. Each message is delivered `copies` times. */
export async function flow(
  trial: Trial,
  queues: readonly string[],
  messages: Messages,
  { copies = 1, ...options }: Consumers & { readonly copies?: number } = {},
): Promise<void> {
  const [count, arrivals] = [trial.scaled(BATCH), await consume(trial, queues, options)];
  const channel = await (await trial.connect(options)).createConfirmChannel();
  await trial.sustain(count, () =>
    Promise.all([arrivals.next(count * copies), publish(trial, count, messages, channel)]),
  );
}

export async function expectLength({ channel }: Trial, queue: string, length: number): Promise<void> {
  const isReached = async (): Promise<boolean> => (await channel.checkQueue(queue)).messageCount === length;
  ok(await until(isReached, 10_000).catch(() => false), `the queue does not have ${length} messages`);
}

export async function addShovel(trial: Trial, value: object): Promise<void> {
  const name = uniqueName();
  await trial.put(`parameters/shovel/%2F/${name}`, { value });
  const isRunning = (shovel: { name: string; state: string }): boolean =>
    shovel.name === name && shovel.state === "running";
  await until(async () => (await trial.http("GET", "shovels")).some(isRunning));
}

/** Adds bound queues, and connections with ten idle consumers each. */
export async function addCrowd(trial: Trial, queueCount: number, connections: number): Promise<void> {
  const [exchange, queues] = [await trial.exchange("topic"), await times(queueCount, () => trial.queue())];
  for (const queue of queues) await trial.channel.bindQueue(queue, exchange, `${queue}.*`);
  const tenQueues = (first: number): string[] =>
    Array.from({ length: 10 }, (_, index) => queues[(first + index) % queueCount] ?? "");
  await times(connections, (index) => consume(trial, tenQueues(index * 10)));
}
