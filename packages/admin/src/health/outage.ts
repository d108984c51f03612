import type { ManagedBroker } from "@amqp/broker/managed";
import { within } from "@amqp/util";
import { unready } from "./deployment.ts";
import { type Trouble, trouble } from "./troubles.ts";

/** The servers are probed only if the broker's own check fails, or takes longer than this. */
const PROBE_AFTER_MS = 200;
const PROBE_TIMEOUT_MS = 1_000;
/** A restart of a server is over by then. */
const RESTART_MS = 2_000;
/** An election is over by then. */
const ELECTION_MS = 10_000;
/**
 * After this time the broker's check fails on a surviving leader too, which has not heard from its peers for three
 * seconds.
 */
const LOST_QUORUM_MS = 5_000;
/** Findings that are further apart may belong to two outages. */
const MAX_GAP_MS = 5_000;

export interface Outage {
  /** Why clients cannot be served, as `ManagedBroker.problems` says. */
  readonly problems: readonly string[];
  readonly troubles: readonly Trouble[];
  /** Too few servers run for JetStream to work. */
  readonly isLost: boolean;
  /** It is more than a restart or an election, so a request should not wait for its end. */
  readonly isLasting: boolean;
  /** When it was first found, by the monotonic clock. */
  readonly since: number;
}

export interface Reachability {
  /** The configured servers that do not answer, each as `host:port` with the reason. */
  readonly down: readonly { readonly server: string; readonly reason: string }[];
  /** The names of the most servers that reach each other. Empty without a cluster, or if the login may not ask. */
  readonly running: readonly string[];
  /** Too few servers run for JetStream to work. */
  readonly isLost: boolean;
  /** Most addresses fail with an error. Unlike a timeout, that cannot come from a busy process. */
  readonly isRefused: boolean;
}

/** Finds out which NATS servers run. Never rejects, and answers within the timeout. */
export type ServerProbe = (timeoutMs: number) => Promise<Reachability>;

type Broker = Pick<ManagedBroker, "problems" | "storage">;

export class OutageWatch {
  readonly #broker: Broker;
  readonly #probeServers: ServerProbe;
  #finding: Promise<Outage | undefined> | undefined;
  #latest: { readonly outage: Outage; readonly at: number } | undefined;

  constructor(broker: Broker, probeServers: ServerProbe) {
    this.#broker = broker;
    this.#probeServers = probeServers;
  }

  /** Undefined while clients can be served. Concurrent calls share an answer. Never rejects. */
  find(): Promise<Outage | undefined> {
    return this.#share({ listsStreams: false });
  }

  /**
   * The outage that holds up a reading, although `find` has found none. A surviving leader passes the broker's check
   * for a while, but NATS lists no streams without a quorum. Never rejects.
   */
  async findBehind(reading: Promise<unknown>): Promise<Outage | undefined> {
    if ((await within(PROBE_AFTER_MS, Promise.allSettled([reading]))) !== undefined) return undefined;
    return (await this.#finding) ?? (await this.#share({ listsStreams: true }));
  }

  #share({ listsStreams }: { readonly listsStreams: boolean }): Promise<Outage | undefined> {
    this.#finding ??= this.#find(listsStreams).then((outage) => {
      this.#latest = outage && { outage, at: performance.now() };
      this.#finding = undefined;
      return outage;
    });
    return this.#finding;
  }

  async #find(listsStreams: boolean): Promise<Outage | undefined> {
    const start = performance.now();
    const checking = this.#broker.problems();
    const answering = listsStreams ? Promise.allSettled([this.#broker.storage("/")]).then(() => checking) : checking;
    const earlier =
      this.#latest !== undefined && start - this.#latest.at < MAX_GAP_MS ? this.#latest.outage : undefined;
    const since = earlier?.since ?? start;
    const mayBeDeposed = earlier?.isLost === true && start - since < LOST_QUORUM_MS;
    if (!mayBeDeposed && (await within(PROBE_AFTER_MS, answering))?.length === 0) return undefined;
    const servers = await this.#probeServers(PROBE_TIMEOUT_MS);
    const { isLost, isRefused } = servers;
    // A large reading can itself delay both the list and the probes.
    const found = await (isLost ? within(0, isRefused ? answering : checking) : checking);
    if (found?.length === 0 && !(isLost && mayBeDeposed)) return undefined;
    const problems = found?.length ? found : ["JetStream does not answer"];
    // One finding proves too little: its timeouts also expire while this process is busy.
    const isLasting = earlier !== undefined && performance.now() - since > (isLost ? RESTART_MS : ELECTION_MS);
    return { problems, troubles: [...ofServers(servers), ...unready(problems)], isLost, isLasting, since };
  }
}

export function ofServers({ down, running, isLost }: Reachability): readonly Trouble[] {
  const troubles = down.map(({ server, reason }) =>
    trouble("nats-server-down", `the NATS server at ${server} cannot be reached (${reason})`, { server }),
  );
  // One address may stand for the whole cluster, or the servers may be cut off from each other.
  if (isLost && running.length > 0 && down.length === 0)
    troubles.push(trouble("nats-server-down", `${running.join(" and ")} cannot reach the other NATS servers`));
  return troubles;
}
