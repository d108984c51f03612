// Reads the stream leader's report on the other copies, which answer reads too. All sessions share a reading.
import { mayHaveDeposedLeader, type StreamLeadership, type StreamRequests } from "@amqp/jetstream/internal";

/** A leader that has answered with a quorum cannot be deposed this soon. */
const MAX_AGE_MS = 250;
/** A follower answers a heartbeat every second. */
const MAX_SILENCE_NS = 2_000_000_000;

export class Replication {
  readonly #stream: StreamRequests;
  #reading: Promise<StreamLeadership> | undefined;
  /** All times in this class are read from the monotonic clock. */
  #readAt = 0;
  /** When each follower last had all writes, if it has stayed in contact since. */
  readonly #currentAt: Map<string | undefined, number> = new Map();

  constructor(stream: StreamRequests) {
    this.#stream = stream;
  }

  async mayHaveDeposedLeader(): Promise<boolean> {
    return mayHaveDeposedLeader(await this.#read());
  }

  /** Whether every follower has received all writes and deletions up to that time. */
  async hasReachedAll(time: number): Promise<boolean> {
    const { replicas = [] } = (await this.#read()).cluster ?? {};
    return replicas.every(({ name }) => (this.#currentAt.get(name) ?? 0) > time);
  }

  #read(): Promise<StreamLeadership> {
    const now = performance.now();
    if (this.#reading !== undefined && now - this.#readAt < MAX_AGE_MS) return this.#reading;
    this.#readAt = now;
    this.#reading = this.#stream.info().then((info: StreamLeadership) => {
      for (const { name, active, offline, current, lag = 0 } of info.cluster?.replicas ?? []) {
        if (offline === true || active === 0 || active > MAX_SILENCE_NS) this.#currentAt.delete(name);
        else if (current === true && lag === 0) this.#currentAt.set(name, now);
      }
      return info;
    });
    return this.#reading;
  }
}
