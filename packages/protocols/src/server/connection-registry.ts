/**
 * The connections of a process, over all of its ports: their limits beside each other, and the statistics.
 *
 *   accepted ── opened ──► open ── closed        too many handshakes: the oldest one is dropped
 *
 * The statistics have no port of their own (HIP §7): they are logged, and the program that runs the broker can read
 * them.
 */

import { type Log, type Refusal, type RefusalName, refuse, Traffic, type TrafficCounts } from "@amqp/core/ports";
import { Count, Lifetime } from "@amqp/util";
import { HandshakeBudget, type HandshakeResource } from "./handshake-budget.ts";
import type { Limits } from "./limits.ts";

export interface RegisteredConnection {
  /** Its address, as {@link originOf} gives it. */
  readonly origin: string;
  /** Its handshake has to make way for new connections. */
  drop(reason: string): void;
}

/** The protocols, as RabbitMQ's metrics name them. */
export type ProtocolName = "amqp091" | "amqp10";

/** Counts of the connections and traffic that a broker's ports have accepted, refused and carried. */
export interface ConnectionStatistics {
  /** Now: open sockets, open connections, and connections in their handshake. */
  readonly sockets: number;
  readonly connections: number;
  readonly handshakes: number;
  /**
   * Since the start: sockets accepted, connections opened, failed logins, handshakes dropped to make way for others.
   */
  readonly accepted: number;
  readonly opened: number;
  readonly failedLogins: number;
  readonly droppedHandshakes: number;
  /** The latest refused login of a user that exists, with its address and its time in milliseconds since the epoch. */
  readonly lastRefusedLogin?: { readonly user: string; readonly origin: string; readonly time: number };
  /** Since the start, by the name of the refusal: what closed a channel or a connection. */
  readonly refusals: Readonly<Partial<Record<RefusalName, number>>>;
  /** The latest user whose connection was refused, by the name of the refusal. */
  readonly refusedUsers?: Readonly<Partial<Record<RefusalName, string>>>;
}

export class ConnectionRegistry {
  /** The log has warned that a client needs the RabbitMQ profile. */
  hasAdvisedProfile: boolean = false;
  readonly #sockets: Set<RegisteredConnection> = new Set<RegisteredConnection>();
  readonly #handshakes: HandshakeBudget<RegisteredConnection> = new HandshakeBudget();
  readonly #origins: Map<string, number> = new Map<string, number>();
  readonly #users: Map<string, number> = new Map<string, number>();
  readonly #refusals: Map<RefusalName, number> = new Map<RefusalName, number>();
  readonly #refusedUsers: Map<RefusalName, string> = new Map<RefusalName, string>();
  /** The traffic of the current connections, and the totals of the closed ones. */
  readonly #traffic: Map<Traffic, ProtocolName> = new Map<Traffic, ProtocolName>();
  readonly #formerTraffic: Readonly<Record<ProtocolName, Traffic>> = { amqp091: new Traffic(), amqp10: new Traffic() };
  readonly #open: Count = new Count("connections");
  #accepted = 0;
  #opened = 0;
  #failedLogins = 0;
  #droppedHandshakes = 0;
  #lastRefusedLogin: ConnectionStatistics["lastRefusedLogin"];

  /** A socket was accepted; false where too many are open, of whatever state. */
  accepted(connection: RegisteredConnection, limits: Limits): boolean {
    this.#accepted++;
    if (this.#handshakes.size >= limits.handshakes) {
      const { oldest } = this.#handshakes;
      this.#droppedHandshakes++;
      if (oldest !== undefined) this.#handshakes.delete(oldest);
      oldest?.drop("too many handshakes: the oldest was dropped");
    }
    // Closing connections count too: a peer that does not answer keeps its socket for a while.
    if (this.#sockets.size >= limits.connections + limits.handshakes) return false;
    this.#sockets.add(connection);
    this.#handshakes.add(connection);
    return true;
  }

  /** Counts what a client uses before its login, and drops handshakes to make room. False if its own was dropped. */
  charge(connection: RegisteredConnection, resource: HandshakeResource, amount: number): boolean {
    if (!this.#handshakes.has(connection)) return true;
    const evicted = this.#handshakes.charge(connection, resource, amount);
    this.#droppedHandshakes += evicted.length;
    for (const each of evicted) each.drop("clients without a login use too much memory: a large one was dropped");
    return !evicted.includes(connection);
  }

  /** The handshake is complete, or has failed. */
  handshakeEnded(connection: RegisteredConnection): void {
    this.#handshakes.delete(connection);
  }

  /** The socket is closed. */
  closed(connection: RegisteredConnection): void {
    this.#handshakes.delete(connection);
    this.#sockets.delete(connection);
  }

  /** Counts it as an open connection until the function returned is called; refuses where a limit is reached. */
  opened(connection: RegisteredConnection, user: string, limits: Limits): Refusal | (() => void) {
    const { origin } = connection;
    const { connections, connectionsPerAddress, connectionsPerUser } = limits;
    if (this.#open.value >= connections) return refuse("too-many-connections", { present: `${connections}` });
    if ((this.#origins.get(origin) ?? 0) >= connectionsPerAddress) {
      return refuse("too-many-from-address", { present: `${connectionsPerAddress}` });
    }
    if ((this.#users.get(user) ?? 0) >= connectionsPerUser) {
      return refuse("too-many-of-user", { present: `${connectionsPerUser}` });
    }
    this.#opened++;
    this.#count(origin, user, 1);
    return () => this.#count(origin, user, -1);
  }

  /** Creates the traffic counters of a connection, which it uses until {@link trafficEnded}. */
  countTraffic(protocol: ProtocolName): Traffic {
    const traffic = new Traffic();
    this.#traffic.set(traffic, protocol);
    return traffic;
  }

  trafficEnded(traffic: Traffic): void {
    const protocol = this.#traffic.get(traffic);
    if (protocol === undefined) return;
    this.#traffic.delete(traffic);
    this.#formerTraffic[protocol].add(traffic);
    this.#formerTraffic[protocol].close();
  }

  /** Returns the traffic that the clients of each protocol have carried since the start, and have open now. */
  traffic(): Readonly<Record<ProtocolName, TrafficCounts>> {
    const all = { amqp091: new Traffic(), amqp10: new Traffic() };
    all.amqp091.add(this.#formerTraffic.amqp091);
    all.amqp10.add(this.#formerTraffic.amqp10);
    for (const [traffic, protocol] of this.#traffic) all[protocol].add(traffic);
    return { amqp091: { ...all.amqp091 }, amqp10: { ...all.amqp10 } };
  }

  /** `user` is given only if it exists. */
  loginFailed(user?: string, origin: string = ""): void {
    this.#failedLogins++;
    if (user !== undefined) this.#lastRefusedLogin = { user, origin, time: Date.now() };
  }

  userRefused(name: RefusalName, user: string): void {
    this.#refusedUsers.set(name, user);
  }

  refused(name: RefusalName): void {
    this.#refusals.set(name, (this.#refusals.get(name) ?? 0) + 1);
  }

  statistics(): ConnectionStatistics {
    return {
      sockets: this.#sockets.size,
      connections: this.#open.value,
      handshakes: this.#handshakes.size,
      accepted: this.#accepted,
      opened: this.#opened,
      failedLogins: this.#failedLogins,
      droppedHandshakes: this.#droppedHandshakes,
      ...(this.#lastRefusedLogin && { lastRefusedLogin: this.#lastRefusedLogin }),
      refusals: Object.fromEntries(this.#refusals),
      ...(this.#refusedUsers.size > 0 && { refusedUsers: Object.fromEntries(this.#refusedUsers) }),
    };
  }

  #count(origin: string, user: string, change: 1 | -1): void {
    this.#open.add(change);
    add(this.#origins, origin, change);
    add(this.#users, user, change);
  }
}

function add(counts: Map<string, number>, key: string, change: 1 | -1): void {
  const count = (counts.get(key) ?? 0) + change;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}

/** The time between checks for new refusals. */
const LOG_INTERVAL_MS = 60_000;

/** Logs the statistics: once a minute while refusals rise, and at the end. */
export class StatisticsLog {
  readonly #registry: ConnectionRegistry;
  readonly #log: Log;
  readonly #lifetime: Lifetime = new Lifetime();
  #logged: string;

  constructor(registry: ConnectionRegistry, log: Log) {
    this.#registry = registry;
    this.#log = log;
    this.#logged = this.#refused();
    this.#lifetime.every(LOG_INTERVAL_MS, () => this.#check());
  }

  stop(): void {
    this.#lifetime.end();
    const statistics = this.#registry.statistics();
    const refused = this.#refused();
    const text = `connections since the start: ${statistics.accepted}${refused && `; refused: ${refused}`}`;
    if (statistics.accepted > 0) this.#log.info({ statistics }, text);
  }

  #check(): void {
    const refused = this.#refused();
    if (refused === this.#logged) return;
    this.#logged = refused;
    this.#log.info({ statistics: this.#registry.statistics() }, `refused since the start: ${refused}`);
  }

  /** `failedLogins 3, no-queue 1`; empty where nothing was refused. */
  #refused(): string {
    const { refusals, failedLogins, droppedHandshakes } = this.#registry.statistics();
    const counts = Object.entries({ failedLogins, droppedHandshakes, ...refusals }).filter(([, count]) => count > 0);
    return counts.map((count) => count.join(" ")).join(", ");
  }
}

/**
 * The address by which limits count a peer's `address:port`: its IPv4 address, even if written as IPv6, or the first 64
 * bits of an IPv6 address, because whoever has one address of a /64 has them all.
 */
export function originOf(remote: string): string {
  const address = remote.slice(0, remote.lastIndexOf(":"));
  const mapped = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i.exec(address)?.[1];
  if (mapped !== undefined) return mapped;
  if (!address.includes(":")) return address;
  const [head = "", tail] = address.replace(/%.*$/, "").split("::");
  const front = head === "" ? [] : head.split(":");
  const back = tail === undefined || tail === "" ? [] : tail.split(":");
  const zeros = tail === undefined ? 0 : Math.max(0, 8 - front.length - back.length);
  const groups = [...front, ...Array.from({ length: zeros }, () => "0"), ...back];
  return `${groups.slice(0, 4).join(":")}::/64`;
}
