import { checkLogged } from "@amqp/harness/fake.ts";
import type { NatsServer } from "@amqp/harness/nats/server.ts";
import { until } from "@amqp/harness/patience.ts";
import type { NatsConnection } from "@nats-io/nats-core";
import { JetStreamListeners } from "../../src/host/health.ts";
import type { Log } from "../../src/logger.ts";
import { type JetStreamOptions, type NatsJetStream, openJetStream } from "../../src/nats/jetstream.ts";
import type { PublishOutcome, PublishSink, PulledMessage, PullSink } from "../../src/ports/jetstream.ts";

export { until };

/** Writes down what NATS says of its health. */
export class Told extends JetStreamListeners {
  readonly events: string[] = [];

  constructor() {
    super();
    this.join({
      disconnected: () => this.events.push("away"),
      reconnected: (restarted) => this.events.push(`back ${restarted}`),
      full: (full) => this.events.push(`full ${full}`),
      writable: () => this.events.push("room"),
      leaderless: (stalled) => this.events.push(`stalled ${stalled}`),
    });
  }
}

export class Lines implements Log {
  readonly lines: string[] = [];
  debug = (fields: object, line: string): void => this.#add(fields, `debug ${line}`);
  info = (fields: object, line: string): void => this.#add(fields, `info ${line}`);
  warn = (fields: object, line: string): void => this.#add(fields, `warn ${line}`);
  error = (fields: object, line: string): void => this.#add(fields, `error ${line}`);

  #add(fields: object, line: string): void {
    checkLogged(fields, line);
    this.lines.push(line);
  }
}

export interface Opened {
  readonly js: NatsJetStream;
  readonly told: Told;
  readonly log: Lines;
  readonly publishing: NatsConnection;
  readonly delivering: NatsConnection;
  close(): Promise<void>;
}

export async function open(server: NatsServer, options: Partial<JetStreamOptions> = {}): Promise<Opened> {
  const [publishing, delivering] = [await server.connect(), await server.connect()];
  const told = new Told();
  const log = new Lines();
  const close = async (): Promise<void> => {
    await publishing.close();
    await delivering.close();
  };
  try {
    const js = await openJetStream({
      publishing,
      delivering,
      stream: "AMQP",
      root: "amqp",
      listener: told,
      log,
      ...options,
    });
    return {
      js,
      told,
      log,
      publishing,
      delivering,
      close: async () => {
        await js.close();
        await close();
      },
    };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Counts what became of publishes. */
export class Outcomes implements PublishSink {
  readonly of: Map<number, PublishOutcome> = new Map();
  twice = 0;
  published(tag: number, outcome: PublishOutcome): void {
    if (this.of.has(tag)) this.twice++;
    this.of.set(tag, outcome);
  }
  count(outcome: PublishOutcome): number {
    let count = 0;
    for (const each of this.of.values()) if (each === outcome) count++;
    return count;
  }
}

/** Keeps what a pull brings. */
export class Pulled implements PullSink {
  readonly messages: PulledMessage[] = [];
  readonly ends: { readonly missing: number; readonly why: string }[] = [];
  onMessage: (message: PulledMessage) => void = () => {};
  onEnd: (missing: number, why: string) => void = () => {};
  message(message: PulledMessage): void {
    this.messages.push(message);
    this.onMessage(message);
  }
  ended(missing: number, why: "empty" | "expired" | "gone" | "lost"): void {
    this.ends.push({ missing, why });
    this.onEnd(missing, why);
  }
}

export const NONE: Uint8Array = new Uint8Array(2);

export function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export function text(octets: Uint8Array): string {
  return new TextDecoder().decode(octets);
}

export function sleep(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}

/** Publishes so many numbered messages and waits for every answer. */
export async function fill(js: NatsJetStream, subject: string, count: number, size = 8): Promise<void> {
  const outcomes = new Outcomes();
  for (let i = 0; i < count; i++) {
    if (!js.hasCapacity) await until(() => js.hasCapacity);
    js.publish(subject, NONE, [bytes(String(i).padStart(size, "0"))], outcomes, i);
  }
  await until(() => outcomes.of.size === count);
  if (outcomes.count("stored") !== count) throw new Error("not everything was stored");
}
