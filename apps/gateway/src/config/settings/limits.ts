/** The limits for clients. */
import { DEFAULT_LIMITS } from "@amqp/broker";
import { group } from "./setting.ts";
import { bytes, COUNT, integer, seconds } from "./setting-types.ts";

export const LIMIT_SETTINGS = group("Limit", {
  maxConnections: {
    env: "AMQP_MAX_CONNECTIONS",
    flag: "--max-connections",
    value: "COUNT",
    fallback: `${DEFAULT_LIMITS.connections}`,
    type: COUNT,
    about: "maximum connections per worker process",
  },
  maxConnectionsPerAddress: {
    env: "AMQP_MAX_CONNECTIONS_PER_ADDRESS",
    flag: "--max-connections-per-address",
    value: "COUNT",
    fallback: `${DEFAULT_LIMITS.connectionsPerAddress}`,
    type: COUNT,
    about: "maximum connections per client address (for IPv6, per /64)",
  },
  maxConnectionsPerUser: {
    env: "AMQP_MAX_CONNECTIONS_PER_USER",
    flag: "--max-connections-per-user",
    value: "COUNT",
    fallback: `${DEFAULT_LIMITS.connectionsPerUser}`,
    type: COUNT,
    about: "maximum connections per user",
  },
  maxChannels: {
    env: "AMQP_MAX_CHANNELS",
    flag: "--max-channels",
    value: "COUNT",
    fallback: `${DEFAULT_LIMITS.channelMax}`,
    type: integer(1, 65_535),
    about: `maximum channels per connection; with Service Bus, AMQP 1.0 defaults to ${DEFAULT_LIMITS.serviceBusChannelMax}`,
  },
  maxReplicatedQueues: {
    env: "AMQP_MAX_REPLICATED_QUEUES",
    flag: "--max-replicated-queues",
    value: "COUNT",
    type: COUNT,
    about: "maximum number of replicated queues and Service Bus entities across all virtual hosts; default: no limit",
  },
  maxNamespaceQueues: {
    env: "AMQP_MAX_NAMESPACE_QUEUES",
    flag: "--max-namespace-queues",
    value: "COUNT",
    fallback: `${DEFAULT_LIMITS.namespaceQueues}`,
    type: COUNT,
    about: "maximum queues per virtual host",
  },
  maxNamespaceBindings: {
    env: "AMQP_MAX_NAMESPACE_BINDINGS",
    flag: "--max-namespace-bindings",
    value: "COUNT",
    fallback: `${DEFAULT_LIMITS.namespaceBindings}`,
    type: COUNT,
    about: "maximum bindings per virtual host",
  },
  maxNamespaceExchanges: {
    env: "AMQP_MAX_NAMESPACE_EXCHANGES",
    flag: "--max-namespace-exchanges",
    value: "COUNT",
    fallback: `${DEFAULT_LIMITS.namespaceExchanges}`,
    type: COUNT,
    about: "maximum exchanges per virtual host",
  },
  maxMessageSize: {
    env: "AMQP_MAX_MESSAGE_SIZE",
    flag: "--max-message-size",
    value: "BYTES",
    fallback: `${DEFAULT_LIMITS.messageSize}`,
    type: bytes(),
    about:
      "maximum size of a message body, or of a whole AMQP 1.0 message; max_payload of the NATS server also applies",
  },
  consumerTimeout: {
    env: "AMQP_CONSUMER_TIMEOUT",
    flag: "--consumer-timeout",
    value: "SECONDS",
    fallback: `${DEFAULT_LIMITS.ackTimeout / 1000}`,
    type: seconds(0, 1_000_000),
    about: "how long a client may hold a message unacknowledged before its channel is closed; 0 disables the timeout",
  },
  transactionTimeout: {
    env: "AMQP_TRANSACTION_TIMEOUT",
    flag: "--transaction-timeout",
    value: "SECONDS",
    fallback: `${DEFAULT_LIMITS.transactionTimeout / 1000}`,
    type: seconds(0, 1_000_000),
    about: "idle time after which an AMQP 1.0 transaction is rolled back; 0 disables the timeout",
  },
  shutdownTimeout: {
    env: "AMQP_SHUTDOWN_TIMEOUT",
    flag: "--shutdown-timeout",
    value: "SECONDS",
    // Leaves half of a container's ten seconds for the rest of the stop.
    fallback: "5",
    type: seconds(0, 900),
    about:
      "the longest time that a stopping gateway waits for consumers to finish their jobs; with 0, it waits only half a second",
  },
  // AMQP 4.2.3: no peer may be offered less than frame-min-size.
  frameMax: {
    env: "AMQP_FRAME_MAX",
    flag: "--frame-max",
    value: "BYTES",
    fallback: `${DEFAULT_LIMITS.frameMax}`,
    type: bytes(4096, 16 * 1024 * 1024),
    about: "maximum size of a frame (frame-max)",
  },
  heartbeat: {
    env: "AMQP_HEARTBEAT",
    flag: "--heartbeat",
    value: "SECONDS",
    fallback: `${DEFAULT_LIMITS.heartbeat}`,
    type: seconds(0, 65_535),
    about: "heartbeat interval offered to clients; 0 disables it",
  },
  handshakeTimeout: {
    env: "AMQP_HANDSHAKE_TIMEOUT",
    flag: "--handshake-timeout",
    value: "SECONDS",
    fallback: `${DEFAULT_LIMITS.handshake / 1000}`,
    type: seconds(1, 3600),
    about: "time limit from connecting to connection.open",
  },
});
