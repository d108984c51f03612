/**
 * Decides which connections must leave their NATS server because it has lost its link to another one. NATS forwards a
 * message over one route only, so the clients at the two ends cannot hear each other, although both ends have a
 * majority.
 *
 * A silent server alone moves nobody, because it may be down. The evidence of a broken link is that a third server
 * still hears it, or that a silent gateway keeps renewing its lease. A server without a majority is left to `peers.ts`.
 */

/** After a start, a server opens its routes one by one. So the evidence must be found in this many rounds. */
const EVIDENCE_ROUNDS = 3;
/**
 * How long evidence and verdicts are remembered. A connection that arrives at the link's other end meanwhile leaves it
 * at once.
 */
const MEMORY_ROUNDS = 12;
/** After this many moves a connection counts as stranded, and the wait before each further move doubles. */
const PROMPT_MOVES = 3;
const MIN_WAIT_ROUNDS = 2;
const MAX_WAIT_ROUNDS = 60;

/** The findings of one round. Servers are identified by name. */
export interface LinkRound<C> {
  /** For each server that was asked: the servers that answered through it, including itself. */
  readonly views: ReadonlyMap<string, readonly string[]>;
  /** Another gateway has renewed its lease, but has not answered. */
  readonly hasSilentPeer: boolean;
  /** The server of each connection; undefined while it is disconnected. */
  readonly connections: ReadonlyMap<C, string | undefined>;
}

/** A server that does not hear all others. */
interface Silence {
  readonly since: number;
  /** The recent rounds that had evidence of a broken link. */
  readonly evidence: readonly number[];
}

interface Moves {
  readonly count: number;
  readonly nextRound: number;
  readonly isStranded: boolean;
}

/** `C` identifies a connection. */
export class BrokenLinks<C> {
  readonly #known: Set<string> = new Set();
  readonly #silences: Map<string, Silence> = new Map();
  /** The servers at the end of a broken link, with the latest round that showed it. */
  readonly #ends: Map<string, number> = new Map();
  readonly #moves: Map<C, Moves> = new Map();
  #connections: LinkRound<C>["connections"] = new Map();
  #clusterSize: number;
  #round: number = 0;
  #suspectedUntil: number = 0;

  /** @param clusterSize a lower bound, for a gateway that starts while a link is broken */
  constructor(clusterSize: number) {
    this.#clusterSize = clusterSize;
  }

  /** Whether the next round should ask the other gateways. */
  get hasSilentServer(): boolean {
    return this.#silences.size > 0;
  }

  /**
   * Whether the next round should also ask the servers that have no connection. That becomes rare while a server is
   * simply down.
   */
  get needsAllViews(): boolean {
    if (this.#round < this.#suspectedUntil) return true;
    return [...this.#silences.values()].some(({ since, evidence }) => {
      const rounds = this.#round - since;
      return evidence.length > 0 || Number.isInteger(Math.log2(rounds % MAX_WAIT_ROUNDS));
    });
  }

  /** The servers that were recently found at the end of a broken link. */
  get ends(): readonly string[] {
    return [...this.#ends.keys()];
  }

  /** The ends of broken links that a connection has tried to leave in vain. */
  get strandedOn(): readonly string[] {
    const servers = [...this.#moves].map(([each, { isStranded }]) => isStranded && this.#connections.get(each));
    return this.ends.filter((server) => servers.includes(server));
  }

  /** Has all servers asked in the next round, whether or not one is running now. */
  suspect(): void {
    this.#suspectedUntil = this.#round + 2;
  }

  /** Ends a round, and returns the connections that must move now. */
  decide({ views, hasSilentPeer, connections }: LinkRound<C>): readonly C[] {
    this.#round++;
    this.#connections = connections;
    const running = new Set([...views.values()].flat());
    for (const server of running) this.#known.add(server);
    this.#clusterSize = Math.max(this.#clusterSize, running.size);
    const majorities = new Map([...views].filter(([, heard]) => 2 * heard.length > this.#clusterSize));
    const witnessed = [...majorities.values()].flat();
    for (const [server, heard] of majorities) {
      if (heard.length === this.#clusterSize) continue;
      const unheard = (hasSilentPeer ? [...this.#known] : witnessed).filter((other) => !heard.includes(other));
      if (this.#isProven(server, { hasEvidence: hasSilentPeer || unheard.length > 0 }))
        for (const end of [server, ...unheard]) this.#ends.set(end, this.#round);
    }
    for (const [server, heard] of views) {
      if (heard.length < this.#clusterSize) continue;
      this.#silences.delete(server);
      this.#ends.delete(server);
    }
    for (const [server, round] of this.#ends) if (!this.#isRecent(round)) this.#ends.delete(server);
    // Asking an unused server costs a connection, so that ends with the verdict or the evidence.
    const used = new Set(connections.values());
    for (const [server, { evidence }] of this.#silences) {
      const isOpen = evidence.length < EVIDENCE_ROUNDS && evidence.some((round) => this.#isRecent(round));
      if (!used.has(server) && !isOpen) this.#silences.delete(server);
    }
    return this.#takeDueMoves();
  }

  /** Records a round in which that server has not heard all others. */
  #isProven(server: string, { hasEvidence }: { readonly hasEvidence: boolean }): boolean {
    const { since = this.#round, evidence: earlier = [] } = this.#silences.get(server) ?? {};
    const evidence = [...earlier.filter((round) => this.#isRecent(round)), ...(hasEvidence ? [this.#round] : [])];
    this.#silences.set(server, { since, evidence });
    return hasEvidence && evidence.length >= EVIDENCE_ROUNDS;
  }

  #takeDueMoves(): readonly C[] {
    for (const connection of this.#moves.keys())
      if (this.#ends.size === 0 || !this.#connections.has(connection)) this.#moves.delete(connection);
    const due: C[] = [];
    for (const [connection, server] of this.#connections) {
      const { count = 0, nextRound = 0 } = this.#moves.get(connection) ?? {};
      if (server === undefined || !this.#ends.has(server) || this.#round < nextRound) continue;
      const wait = Math.min(MIN_WAIT_ROUNDS * 2 ** Math.max(0, count + 1 - PROMPT_MOVES), MAX_WAIT_ROUNDS);
      this.#moves.set(connection, {
        count: count + 1,
        nextRound: this.#round + wait,
        isStranded: count >= PROMPT_MOVES,
      });
      due.push(connection);
    }
    return due;
  }

  #isRecent(round: number): boolean {
    return this.#round - round < MEMORY_ROUNDS;
  }
}
