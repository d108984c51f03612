// A connection without a socket: a transport that keeps what is written, and verbs that find nothing.
// For what a connection does with a peer's octets. What queues do is tested on a real NATS server.

import { decodeMethod, FrameDecoder, FrameType, type Method, methodFrame, PROTOCOL_HEADER } from "@amqp/codec";
import { checkLogged, fake, quietLog, real } from "@amqp/harness/fake.ts";
import type { Inspector } from "../../../core/src/ports/reporting/reports.ts";
import type { VirtualHost } from "../../../core/src/ports/virtual-host.ts";
import { refuse } from "../../../core/src/refusals.ts";
import { amqp091, type Connection } from "../../src/amqp091/connection.ts";
import { AnonymousAuthenticator, type FindVirtualHost } from "../../src/auth/anonymous.ts";
import { ConnectionRegistry } from "../../src/server/connection-registry.ts";
import { Connections } from "../../src/server/connections.ts";
import { DEFAULT_LIMITS, type Limits } from "../../src/server/limits.ts";
import { LoginRateLimiter } from "../../src/server/login-rate-limiter.ts";
import type { Transport } from "../../src/server/transport.ts";
import { newClient } from "../client.ts";

export const HEADER: Buffer = Buffer.from(PROTOCOL_HEADER);

/** The octets of a client's handshake, after which its connection is open. */
export function handshakeTo(virtualHost: string): Buffer {
  return Buffer.concat([
    HEADER,
    methodFrame(0, "connection.start-ok", {
      clientProperties: [],
      mechanism: "PLAIN",
      response: "\0guest\0guest",
      locale: "en_US",
    }),
    methodFrame(0, "connection.tune-ok", { channelMax: 2047, frameMax: 131_072, heartbeat: 0 }),
    methodFrame(0, "connection.open", { virtualHost }),
  ]);
}

export const HANDSHAKE: Buffer = handshakeTo("/");

/** Everything is missing, every publish is stored at once. */
export function quietVerbs(): VirtualHost {
  const noQueue = async (_: unknown, queue: string) => refuse("no-queue", { queue });
  return {
    isCurrent: true,
    holdsLease: true,
    openClient: () => newClient(),
    inspector: fake<Inspector>({}),
    discards: fake({ record: () => undefined }),
    settings: fake({}),
    connectionLimits: { countElsewhere: () => undefined, checkConnection: () => undefined },
    isFull: false,
    mayRead: async () => true,
    refusalOf: (text) => refuse("not-permitted", { text }),
    changeSettings: async () => undefined,
    changeOutlet: async () => undefined,
    purgeDelayed: async () => undefined,
    readDelayed: async () => ({ count: 0, next: [], scanned: 0, isComplete: true }),
    consumerTimeoutOf: () => undefined,
    claimName: async () => () => undefined,
    setPaused: async () => undefined,
    changeExchangeBinding: async () => refuse("exchange-binding"),
    isStreamQueue: () => false,
    hasBinding: () => false,
    leaseRestored: async () => false,
    queuesReached: () => [],
    overflowingAfterDelay: () => undefined,
    countQueues: () => 0,
    reachesQuorumQueue: () => false,
    retryLater: async () => undefined,
    closeClient: async () => undefined,
    checkNew: () => undefined,
    checkBindingKey: () => undefined,
    declareExchange: async () => undefined,
    checkExchange: async (exchange) => refuse("no-exchange", { exchange }),
    deleteExchange: async () => undefined,
    declareQueue: async (_, { name }) => ({ name: name === "" ? "amq-gen-1" : name, messages: 0, consumers: 0 }),
    checkQueue: noQueue,
    deleteQueue: async () => ({ messages: 0 }),
    purgeQueue: noQueue,
    bind: async (_, bindings) => ({ done: bindings.length, refusal: undefined }),
    unbind: async () => undefined,
    describeQueue: () => undefined,
    size: { queues: 0, bindings: 0 },
    topologyVersion: 1,
    route: (exchange, routingKey) =>
      exchange === ""
        ? real({ kind: "route", exchange, exchangeKind: "direct", routingKey, subject: `amqp._.${routingKey}` })
        : refuse("no-exchange", { exchange }),
    routable: () => false,
    sync: async () => undefined,
    publish: (_route, _properties, _body, sink, tag) => sink.published(tag, "stored"),
    publishToAll: (_routes, _properties, _body, sink, tag) => sink.published(tag, "stored"),
    openReplies: () => ({ address: "amq.rabbitmq.reply-to.a.b", close: () => undefined }),
    hearsReplies: async () => false,
    commit: async () => "stored",
    maxMessageSize: 1024 * 1024,
    encodedSize: (length) => Math.ceil(length / 3) * 4 + 30,
    hasCapacity: true,
    subscribe: noQueue,
    browse: noQueue,
    watch: async (exchange) => refuse("no-exchange", { exchange }),
    get: noQueue,
    requeue: async () => undefined,
    join: () => undefined,
    leave: () => undefined,
  };
}

export class Peer implements Transport {
  readonly remote = "peer:1";
  readonly connections: Connections;
  readonly connection: Connection;
  readonly written: Uint8Array[] = [];
  /** What the connection logged as an error: a bug. */
  readonly errors: unknown[] = [];
  /** Octets that the peer does not take. */
  bufferedOctets = 0;
  paused = false;
  state: "open" | "ended" | "destroyed" = "open";

  /**
   * @param beside another peer on the same port
   * @param find virtual hosts beside `/`
   */
  constructor(verbs: VirtualHost = quietVerbs(), limits: Partial<Limits> = {}, beside?: Peer, find?: FindVirtualHost) {
    this.connections =
      beside?.connections ??
      new Connections({
        protocol: amqp091,
        authenticator: new AnonymousAuthenticator(verbs, find),
        registry: new ConnectionRegistry(),
        rateLimiter: new LoginRateLimiter(0),
        limits: { ...DEFAULT_LIMITS, ...limits },
        log: {
          ...quietLog,
          error: (fields) => {
            checkLogged(fields);
            this.errors.push(fields);
          },
        },
        version: "1.2.3",
        product: "RabbitMQ",
        clusterName: () => "test",
      });
    const connection = this.connections.accept(this);
    if (connection === undefined) throw new Error("not accepted");
    this.connection = connection as Connection;
  }

  write(chunk: Uint8Array): boolean {
    this.written.push(chunk);
    return true;
  }

  cork(): void {}
  uncork(): void {}

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    this.paused = false;
  }

  end(): void {
    this.state = "ended";
  }

  destroy(): void {
    this.state = "destroyed";
  }

  /** Lets everything that is under way run, and everything be written. */
  async settle(): Promise<void> {
    for (let i = 0; i < 5; i++) await new Promise((resolve) => setImmediate(resolve));
  }

  get octets(): Buffer {
    return Buffer.concat(this.written);
  }

  /** The methods that came, in order. */
  get methods(): Method[] {
    const methods: Method[] = [];
    new FrameDecoder({ maxFrameSize: 0 }).push(this.octets, (type, _channel, payload) => {
      if (type === FrameType.METHOD) methods.push(decodeMethod(payload));
    });
    return methods;
  }

  get names(): string[] {
    return this.methods.map((method) => method.name);
  }

  /** The connection lets go of it. */
  async close(): Promise<void> {
    this.connection.closed();
    await this.settle();
  }
}
