// One gateway's two connections to the model of NATS. Each keeps its order, and loses what is on its way when it
// breaks.

import type { RpcHandler } from "../../../../core/src/gateways/rpc.ts";
import { JetStreamListeners } from "../../../../core/src/host/health.ts";
import { JetStreamUnavailable } from "../../../../core/src/ports/jetstream.ts";
import { StreamClock } from "../../../../jetstream/src/util/nats-time.ts";
import { at, Process, random, time } from "../time.ts";

export const NATS_TIMEOUT_MS = 30_000;
const WRITE_TIMEOUT_MS = 2_500;

export class Connection {
  readonly #link: Link;
  readonly #latest = { up: 0, down: 0 };

  constructor(link: Link) {
    this.#link = link;
  }

  /** Runs the task on the server. */
  up(task: () => void) {
    this.#send("up", task);
  }

  /** Runs the task in the gateway. */
  down(task: () => void) {
    this.#send("down", task);
  }

  /** Nothing reaches the gateway for that long. */
  holdBack(ms: number) {
    this.#latest.down = Math.max(this.#latest.down, time.now + ms);
  }

  #send(way: "up" | "down", task: () => void) {
    const link = this.#link;
    const { generation } = link;
    if (!link.isUp) return;
    const delay = random.chance(0.02) ? 5 + random.next() * 40 : 0.1 + random.next();
    this.#latest[way] = Math.max(this.#latest[way], link.stalledUntil, time.now + link.distanceMs + delay);
    at(this.#latest[way], () => generation === link.generation && task(), way === "down" ? link.process : undefined);
  }

  /** An error as the answer rejects. */
  request<T>(
    timeoutMs: number,
    Failure: new (text: string) => Error,
    serve: (answer: (value: T | Error) => void) => void,
  ) {
    const { onLoss, isUp, process } = this.#link;
    return new Promise<T>((resolve, reject) => {
      const end = (value: T | Error) => {
        onLoss.delete(lose);
        timer.run = undefined;
        if (value instanceof Error) reject(value);
        else resolve(value);
      };
      const lose = () => end(new Failure("no answer"));
      const timer = at(time.now + (isUp ? timeoutMs : 1), lose, process);
      onLoss.add(lose);
      this.up(() => serve((value) => this.down(() => end(value))));
    });
  }

  async write<T>(work: () => T | Error, leaseCheck?: () => void, timeoutMs = WRITE_TIMEOUT_MS): Promise<T> {
    leaseCheck?.();
    return await this.request<T>(timeoutMs, JetStreamUnavailable, (answer) => answer(work()));
  }

  /** Repeated throughout an outage. */
  async read<T>(work: () => T): Promise<T> {
    for (const end = time.now + NATS_TIMEOUT_MS; ;) {
      try {
        return await this.write(work);
      } catch (error) {
        if (time.now > end) throw error;
        await new Promise<void>((resolve) => at(time.now + 250, resolve, this.#link.process));
      }
    }
  }
}

export class Link {
  readonly process = new Process();
  readonly listener = new JetStreamListeners();
  readonly clock = new StreamClock();
  readonly publishing = new Connection(this);
  readonly delivering = new Connection(this);
  /** Added to the delay in each direction. */
  distanceMs = 0;
  /** The window of publishes, of which dead letters may take a share. */
  windowMessages: number = random.pick([4, 20, 4_000]);
  readonly onLoss = new Set<() => void>();
  readonly onReturn = new Set<() => void>();
  /** By gateway id. */
  readonly served = new Map<string, { answer: RpcHandler; receive: ((frame: Uint8Array) => void) | undefined }>();
  /** When the bucket stored the gateway's lease. */
  readonly renewals: number[] = [];
  isUp = true;
  generation = 0;
  stalledUntil = 0;
  /** Until then, the frames that this gateway sends to other ones are lost. */
  losesFramesUntil = 0;
  #downUntil = 0;
  #hasRestarted = false;

  disconnect(ms: number, hasRestarted = false) {
    const generation = ++this.generation;
    this.#hasRestarted ||= hasRestarted;
    this.#downUntil = Math.max(this.#downUntil, time.now + ms + random.next() * 100);
    const lose = () => {
      for (const listener of [...this.onLoss]) listener();
      this.listener.disconnected();
    };
    const reconnect = () => {
      if (generation !== this.generation) return;
      this.isUp = true;
      for (const listener of [...this.onReturn]) listener();
      this.listener.reconnected(this.#hasRestarted);
      this.#hasRestarted = false;
    };
    if (this.isUp) at(time.now, lose, this.process);
    this.isUp = false;
    at(this.#downUntil, reconnect, this.process);
  }

  /** What the process has sent may still arrive. */
  end() {
    this.process.isDead = true;
    this.isUp = false;
    if (time.now < this.stalledUntil || random.chance(0.5)) this.generation++;
  }
}
