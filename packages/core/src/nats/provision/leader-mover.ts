/**
 * Moves the leaders of a deployment's streams and consumers off the ends of a broken link. The server at the other end
 * does not hear such a leader, and deposes it every few seconds, until a third server happens to win the election.
 */

import {
  type Deployment,
  moveConsumerLeaders,
  moveLeaderOff,
  onElection,
  type Requests,
  type StreamInfo,
  StreamRequests,
} from "@amqp/jetstream/internal";
import { Limiter } from "@amqp/util";
import { deploymentStreams } from "./deployment-streams.ts";
import { serviceBusStream } from "./specs.ts";

const MAX_CONCURRENT_STREAMS = 8;
/**
 * A server that does not hear a leader deposes it after 4 to 9 s. These bounds leave a margin for one failed election.
 */
const MIN_TERM_MS = 3_000;
const MAX_TERM_MS = 20_000;

/** Watches the elections of a deployment's account, and moves the deployment's leaders. */
export class LeaderMover {
  readonly #requests: Requests;
  readonly #deployment: Deployment;
  readonly #advisories: readonly { unsubscribe(): void }[];
  readonly #limiter: Limiter = new Limiter(MAX_CONCURRENT_STREAMS);
  /** The time of each recent election, by the name of the stream or consumer. */
  readonly #electedAt: Map<string, number> = new Map();
  /** The consumers that need no request until their next election, by stream. */
  readonly #moved: Map<string, Set<string>> = new Map();
  readonly #busyStreams: Set<string> = new Set();

  /**
   * @param suspect called when a leader has lasted only for seconds, which is all that a third server sees of a broken
   * link
   */
  constructor(requests: Requests, deployment: Deployment, suspect: () => void) {
    this.#requests = requests;
    this.#deployment = deployment;
    const elected = (name: string): void => {
      const now = performance.now();
      if (now - (this.#electedAt.get(name) ?? now) > MIN_TERM_MS) suspect();
      this.#electedAt.set(name, now);
      for (const consumers of this.#moved.values()) consumers.delete(name);
    };
    const { client } = requests.connection;
    this.#advisories = [onElection(client, "STREAM", "*", elected), onElection(client, "CONSUMER", "*.*", elected)];
  }

  /** Starts one attempt for each stream that has none running. To be called regularly, also while no link is broken. */
  moveOff(ends: readonly string[]): void {
    for (const [name, at] of this.#electedAt) if (performance.now() - at > MAX_TERM_MS) this.#electedAt.delete(name);
    if (ends.length === 0) this.#moved.clear();
    else void this.#moveAll(ends).catch(() => undefined);
  }

  close(): void {
    for (const advisories of this.#advisories) advisories.unsubscribe();
  }

  async #moveAll(ends: readonly string[]): Promise<void> {
    const start = (name: string, move: () => Promise<void>): void => {
      if (this.#busyStreams.has(name)) return;
      this.#busyStreams.add(name);
      void Promise.allSettled([move()]).then(() => this.#busyStreams.delete(name));
    };
    // The shared streams do not wait for the list, which NATS may be unable to give.
    const { stream, bucket } = this.#deployment;
    const shared = [stream, `KV_${bucket}`, serviceBusStream(stream)];
    for (const name of shared) start(name, () => this.#move(name, ends));
    for (const [name, listed] of await deploymentStreams(this.#requests, this.#deployment))
      if (!shared.includes(name)) start(name, () => this.#limiter.run(() => this.#move(name, ends, listed)));
  }

  async #move(stream: string, ends: readonly string[], listed?: StreamInfo): Promise<void> {
    const info = listed ?? (await new StreamRequests(this.#requests, stream).info());
    const { leader = "", replicas = [] } = info.cluster ?? {};
    const successor = (await moveLeaderOff(this.#requests, info, ends)) ?? leader;
    const members = [leader, ...replicas.map(({ name = "" }) => name)];
    const spansLink = members.filter((name) => ends.includes(name)).length > 1;
    if (!spansLink || successor === "" || ends.includes(successor) || info.state.consumer_count === 0) return;
    const moved = this.#moved.getOrInsertComputed(stream, () => new Set());
    await moveConsumerLeaders(this.#requests, stream, successor, moved);
  }
}
