// One round of one row on one broker. It creates the row's objects, times its work, and removes the objects again.
import { ok } from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { type ChannelModel, type ConfirmChannel, connect } from "amqplib";
import type { Reply } from "../../e2e/harness/gateways/http.ts";
import { cpuSeconds } from "../processes.ts";
import type { Broker } from "./brokers.ts";

/** Prepares a feature, times it with `once` or `sustain`, and throws if the broker's result is wrong. */
export type Row = (trial: Trial) => Promise<unknown>;
export type Rows = Readonly<Record<string, Row>>;

export interface Effort {
  /** Multiplies a row's messages and objects. */
  readonly size: number;
  /** For how long `sustain` repeats its work. */
  readonly seconds: number;
}

export interface Timing {
  readonly perSecond: number;
  /** The broker's CPU time for one operation. */
  readonly cpuMicros: number;
}

export class Trial {
  readonly broker: Broker;
  readonly channel: ConfirmChannel;
  timing: Timing | undefined;
  readonly #effort: Effort;
  readonly #cleanups: (() => unknown)[] = [];

  static async open(broker: Broker, effort: Effort): Promise<Trial> {
    const connection = await dial(broker);
    const trial = new Trial(broker, effort, await connection.createConfirmChannel());
    trial.defer(() => connection.close());
    return trial;
  }

  private constructor(broker: Broker, effort: Effort, channel: ConfirmChannel) {
    this.broker = broker;
    this.#effort = effort;
    // The call that caused an error rejects with it too.
    this.channel = channel.on("error", () => undefined);
  }

  scaled(usual: number): number {
    return Math.ceil(usual * this.#effort.size);
  }

  defer(cleanup: () => unknown): void {
    this.#cleanups.push(cleanup);
  }

  async connect(options?: Login): Promise<ChannelModel> {
    const connection = await dial(this.broker, options);
    this.defer(() => connection.close());
    return connection;
  }

  async queue(args: object = {}): Promise<string> {
    const { queue } = await this.channel.assertQueue(uniqueName(), { arguments: args });
    this.defer(() => this.channel.deleteQueue(queue));
    return queue;
  }

  async exchange(type: string, args: object = {}): Promise<string> {
    const { exchange } = await this.channel.assertExchange(uniqueName(), type, { arguments: args });
    this.defer(() => this.channel.deleteExchange(exchange));
    return exchange;
  }

  async http(method: string, path: string, value?: object): Promise<Reply["body"]> {
    const { status, body } = await this.broker.http.ask(method, path, value, { "content-type": "application/json" });
    if (status >= 300) throw new Error(`${method} ${path}: ${status} ${JSON.stringify(body)}`);
    return body;
  }

  /** Creates an object through the management API. */
  async put(path: string, value?: object): Promise<void> {
    await this.http("PUT", path, value);
    this.defer(() => this.broker.http.ask("DELETE", path));
  }

  /** Times work that cannot be repeated, because it uses up or adds to what the row has prepared. */
  once(operations: number, work: () => Promise<unknown>): Promise<number> {
    return this.sustain(operations, work, 0);
  }

  /** Repeats work of so many operations until the round's time is over, and at least once. Returns their total. */
  async sustain(operations: number, work: () => Promise<unknown>, seconds = this.#effort.seconds): Promise<number> {
    const [cpuBefore, start] = [cpuSeconds(this.broker.pids), performance.now()];
    let done = 0;
    do {
      await work();
      done += operations;
    } while (performance.now() - start < seconds * 1_000);
    const perSecond = (done * 1_000) / (performance.now() - start);
    this.timing = { perSecond, cpuMicros: ((cpuSeconds(this.broker.pids) - cpuBefore) * 1e6) / done };
    return done;
  }

  /** Runs every cleanup, the latest first, and then throws the first failure. */
  async close(): Promise<void> {
    const errors: unknown[] = [];
    for (const cleanup of this.#cleanups.splice(0).reverse())
      await Promise.resolve()
        .then(cleanup)
        .catch((error) => errors.push(error));
    ok(errors.length === 0, `a cleanup failed: ${errors[0]}`);
  }
}

export interface Login {
  readonly user?: string;
  readonly isTls?: boolean;
}

/** Opens a connection that the caller closes. Each user's password is "guest". */
export async function dial(
  { port, tlsPort, ca }: Broker,
  { user = "guest", isTls }: Login = {},
): Promise<ChannelModel> {
  const url = isTls ? `amqps://${user}:guest@127.0.0.1:${tlsPort}` : `amqp://${user}:guest@127.0.0.1:${port}`;
  return (await connect(url, { noDelay: true, ca })).on("error", (error) => console.error(`${error}`));
}

export function uniqueName(): string {
  return `bench-${randomUUID().slice(0, 13)}`;
}

/** Calls `make` so many times, one call after another. */
export async function times<T>(count: number, make: (index: number) => Promise<T>): Promise<T[]> {
  const made: T[] = [];
  while (made.length < count) made.push(await make(made.length));
  return made;
}
