// A publisher without confirms, and its law: if its connection stayed open, it has lost nothing.
import { setTimeout as sleep } from "node:timers/promises";
import { now } from "../../../harness/laws/history.ts";
import type { Violation } from "../../../harness/laws/violation.ts";
import type { Random } from "../../../harness/random.ts";
import type { World } from "../world.ts";
import type { Peer } from "./peer.ts";

export const UNCONFIRMED_QUEUE = "unconfirmed";
const PUBLISH_INTERVAL_MS = 25;
const DRAIN_MS = 45_000;

export class UnconfirmedPublisher {
  readonly #world: World;
  readonly #random: Random;
  readonly #received: Set<string> = new Set();
  /** The messages after which their connection still answered, with the time at which it was opened. */
  readonly #expected: Map<string, number> = new Map();

  constructor(world: World, random: Random) {
    this.#world = world;
    this.#random = random;
  }

  async run(): Promise<void> {
    for (let sent = 0; !this.#world.isStopping;) {
      const openedAt = now();
      const peer = await this.#connect();
      while (peer?.isOpen === true && !this.#world.isStopping) {
        const ids = Array.from({ length: this.#random.integer(20, 200) }, () => `${sent++}`);
        for (const id of ids) {
          peer.publish(1, { exchange: "", routingKey: UNCONFIRMED_QUEUE }, Buffer.from(id));
          if (peer.isOpen) await this.#world.pause(PUBLISH_INTERVAL_MS);
        }
        if ((await peer.ask(1, "queue.declare", { queue: UNCONFIRMED_QUEUE, passive: true })).kind !== "ok") break;
        for (const id of ids) this.#expected.set(id, openedAt);
      }
      peer?.destroy();
    }
  }

  async check(): Promise<Violation[]> {
    const failure = this.#world.history.storageFailure;
    const from = failure?.mayLoseMessages === true ? failure.until : 0;
    const missing = (): string[] =>
      [...this.#expected].flatMap(([id, openedAt]) => (openedAt < from || this.#received.has(id) ? [] : id));
    let peer: Peer | undefined;
    for (const end = now() + DRAIN_MS; missing().length > 0 && now() < end; await sleep(100))
      if (peer?.isOpen !== true) peer = await this.#connect();
    peer?.destroy();
    const text = `${missing().length} of ${this.#expected.size} messages without confirms are missing: ${missing().slice(0, 10)}`;
    return missing().length === 0 ? [] : [{ law: "an open connection loses nothing", text }];
  }

  async #connect(): Promise<Peer | undefined> {
    const peer = await this.#world.connect(this.#random, {
      delivered: (channel, { deliveryTag }, body) => {
        this.#received.add(`${body}`);
        peer?.send(channel, "basic.ack", { deliveryTag });
      },
    });
    await peer?.ask(1, "channel.open", {});
    await peer?.ask(1, "queue.declare", { queue: UNCONFIRMED_QUEUE, durable: true });
    await peer?.ask(1, "basic.consume", { queue: UNCONFIRMED_QUEUE, consumerTag: "t" });
    return peer;
  }
}
