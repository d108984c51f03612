/**
 * Names and call forms from earlier releases, translated to the current ones.
 *
 * Deprecated keys of constants are not enumerable. Listings omit them, and a copy such as `{ ...DEFAULT_LIMITS }` has
 * one only if the caller set it, so a deprecated key can take precedence.
 */

import { REFUSALS as ACTIVE_REFUSALS, type RefusalName } from "@amqp/core/ports";
import type { NatsLogin, NatsPair } from "@amqp/protocols";
import { type ConnectionStatistics, DEFAULT_LIMITS as CURRENT_LIMITS, type Limits } from "@amqp/protocols";
import type { CompleteProtocol, CompleteServices, Protocol } from "./deprecated-ports.ts";

/**
 * A client's login to NATS.
 * @deprecated Use {@link NatsLogin}.
 */
export type BusLogin = NatsLogin;

/**
 * The two NATS connections of a login.
 * @deprecated Use {@link NatsPair}.
 */
export type BusPair = NatsPair;

/**
 * The result of `counters()`.
 * @deprecated Use `statistics()`, where `displaced` is `droppedHandshakes`.
 */
export interface Counters extends Omit<ConnectionStatistics, "droppedHandshakes" | "refusals"> {
  readonly displaced: number;
  readonly refusals: Readonly<Partial<Record<RefusalName | keyof typeof RETIRED_REFUSALS, number>>>;
}

/**
 * Refusals that clients no longer receive.
 * @deprecated `bus-silent` is now `jetstream-silent`; the other two features are implemented.
 */
export const RETIRED_REFUSALS = {
  "bus-silent": {
    code: 320,
    scope: "connection",
    text: "JetStream did not answer; the outcome of the last command is unknown: connect again and repeat it",
  },
  "direct-reply-to": {
    code: 540,
    scope: "channel",
    text: "direct reply-to (amq.rabbitmq.reply-to) is not implemented; declare an exclusive server-named queue, consume it and name it in reply-to",
    notImplemented: { what: "direct reply-to (`amq.rabbitmq.reply-to`)", class: "basic" },
  },
  "sender-selected": {
    code: 540,
    scope: "channel",
    text: "the {argument} header (sender-selected distribution) is not implemented; publish once a routing key",
    notImplemented: { what: "`CC` and `BCC` headers", class: "basic" },
  },
} as const;

/** Every error that a client can receive, by its name. Retired names can be looked up, but are not enumerated. */
export const REFUSALS: typeof ACTIVE_REFUSALS & typeof RETIRED_REFUSALS = withHidden(ACTIVE_REFUSALS, RETIRED_REFUSALS);

/** The limits of a port unless its options change them. */
export const DEFAULT_LIMITS: Required<Limits> = withHidden(CURRENT_LIMITS, {
  laneCommands: CURRENT_LIMITS.waitingCommands,
  laneOctets: CURRENT_LIMITS.waitingOctets,
});

function withHidden<Shown extends object, Hidden extends object>(shown: Shown, hidden: Hidden): Shown & Hidden {
  const all = { ...shown, ...hidden };
  for (const key of Object.keys(hidden)) Object.defineProperty(all, key, { enumerable: false });
  return all;
}

export function toCounters(statistics: ConnectionStatistics): Counters {
  const { sockets, connections, handshakes, accepted, opened, failedLogins, droppedHandshakes: displaced } = statistics;
  const { "jetstream-silent": silent, ...others } = statistics.refusals;
  const refusals = silent === undefined ? others : { ...others, "bus-silent": silent };
  return { sockets, connections, handshakes, accepted, opened, failedLogins, displaced, refusals };
}

export function upgradeLimits({ laneCommands, laneOctets, ...limits }: Partial<Limits> = {}): Partial<Limits> {
  return {
    ...limits,
    ...(laneCommands !== undefined && { waitingCommands: laneCommands }),
    ...(laneOctets !== undefined && { waitingOctets: laneOctets }),
  };
}

export function upgradeOptions<Options extends { readonly busTimeout?: number }>(options: Options): Options {
  return options.busTimeout === undefined ? options : { ...options, natsTimeout: options.busTimeout };
}

/** Connections that the caller passes in stay the caller's: the broker does not close them. */
export function upgradeAccount(account: (() => Promise<NatsPair>) | Omit<NatsPair, "close">): () => Promise<NatsPair> {
  if (typeof account === "function") return account;
  return async () => ({ publishing: account.publishing, delivering: account.delivering, close: async () => undefined });
}

const ABSENT_SERVICES = { charge: () => true, tokenRefused: () => undefined, userRefused: () => undefined };

/** Lets a protocol accept services that a program has made itself, without the members that no release required. */
export function withReleasedServices(protocol: CompleteProtocol): Protocol {
  return {
    accept: (transport, services) => {
      const completed = new Proxy(services, {
        get: (given, name) => {
          const member: unknown = Reflect.get(given, name) ?? Reflect.get(ABSENT_SERVICES, name);
          return typeof member === "function" ? member.bind(given) : member;
        },
      });
      return protocol.accept(transport, completed as CompleteServices);
    },
  };
}
