import { DEFAULT_LIMITS, type Limits } from "@amqp/broker";
import type { Gathered } from "../sources/gather.ts";
import { read } from "../sources/values.ts";

/** @throws BadSetting */
export function readLimits(given: Gathered): Partial<Limits> {
  return {
    connections: read(given, "maxConnections"),
    connectionsPerAddress: read(given, "maxConnectionsPerAddress"),
    connectionsPerUser: read(given, "maxConnectionsPerUser"),
    handshakes: read(given, "maxHandshakes"),
    channelMax: read(given, "maxChannels"),
    ...(given.maxChannels?.isDefault && { serviceBusChannelMax: DEFAULT_LIMITS.serviceBusChannelMax }),
    consumers: read(given, "maxConsumers"),
    queues: read(given, "maxQueues"),
    bindings: read(given, "maxBindings"),
    namespaceQueues: read(given, "maxNamespaceQueues"),
    namespaceBindings: read(given, "maxNamespaceBindings"),
    namespaceExchanges: read(given, "maxNamespaceExchanges"),
    messageSize: read(given, "maxMessageSize"),
    ackTimeout: read(given, "consumerTimeout") * 1000,
    transactionTimeout: read(given, "transactionTimeout") * 1000,
    stopping: read(given, "shutdownTimeout") * 1000,
    unsent: read(given, "maxUnsent"),
    waitingOctets: read(given, "maxWaiting"),
    frameMax: read(given, "frameMax"),
    heartbeat: read(given, "heartbeat"),
    handshakeOctets: read(given, "handshakeOctets"),
    handshakeFrameMax: read(given, "handshakeOctets"),
    loginDelay: read(given, "loginDelay") * 1000,
    handshake: read(given, "handshakeTimeout") * 1000,
  };
}
