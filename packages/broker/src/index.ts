/**
 * The public API of @amqp/broker: an AMQP server whose queues are JetStream consumers. `openBroker` composes JetStream, the
 * topology, the core and the front ends in the order of HIP §5. The other names are its options, results and errors.
 */

import type { BrokerOptions, RunningBroker } from "./boot/open.ts";

export type { LatencyCounts, NatsConnections } from "@amqp/jetstream/internal";
export { StorageRolledBack } from "@amqp/jetstream/internal";
export type { NameRule } from "@amqp/translator";
export type { TokenRules } from "./auth/jwt.ts";
export { InvalidUser, readUser, type TopicPermission, type User, type UserPermission } from "./auth/users/user.ts";
export type { BrokerStatistics, StreamStatus, StreamStorage, VirtualHostStatus } from "./boot/monitor.ts";
export {
  type AuthOptions,
  type BrokerOptions,
  type OpenOptions,
  openBroker,
  type RunningBroker,
  type ServiceBusSettings,
  type ServiceBusTokens,
} from "./boot/open.ts";
export { type AccountsOptions, type NatsLogin, type NatsPair, openAccounts } from "./boot/open-accounts.ts";
export type { CalloutOptions } from "./boot/options.ts";
export { LoginsRequired } from "./boot/stored-users.ts";
export type { TracedMessage, Tracer } from "./core/monitoring/tracer.ts";
export type { PublishOutcome } from "./core/ports/jetstream.ts";
export type { Delivery, MessageFormat, Outcome, Properties as EncodedProperties } from "./core/ports/message.ts";
export type { Profile } from "./core/ports/profile.ts";
export type {
  BlockedPublisher,
  FullTarget,
  HeldReport,
  QueueCounters,
  QueueLength,
  QueueReport,
  QueueSize,
  StorageUse,
} from "./core/ports/reports.ts";
export type { QueueSpec } from "./core/ports/specs.ts";
export type { Keep } from "./core/retention/trim-pace.ts";
export {
  type BusLogin,
  type BusPair,
  type Counters,
  DEFAULT_LIMITS,
  REFUSALS,
  RETIRED_REFUSALS,
} from "./deprecated.ts";
export * from "./deprecated-exports.ts";
export type { Log, LogLine } from "./logger.ts";
export type { StreamLimits, TenantStreams } from "./nats/provision/placement.ts";
export type { StoredStream, StreamReplica } from "./nats/provision/storage-report.ts";
export {
  type NotImplemented,
  notImplemented,
  REFUSALS as ACTIVE_REFUSALS,
  type RefusalName,
  type RefusalRow,
  type Scope as RefusalScope,
} from "./refusals.ts";
export type { ConnectionStatistics, ProtocolName } from "./server/connection-registry.ts";
export type { Limits } from "./server/limits.ts";
export type { Listening, ListenOptions } from "./server/server.ts";
export { CertificateError, type TlsOptions } from "./server/tls.ts";
export type { Identity } from "./servicebus/auth/identities.ts";
export type { SharedAccessKey } from "./servicebus/auth/sas.ts";
export { RIGHTS as SERVICE_BUS_RIGHTS, type Right } from "./servicebus/descriptions/authorization-rules.ts";
export type { EntityDescription, EntityKind, Properties } from "./servicebus/descriptions/description.ts";
export type { CorrelationFilter, RuleDescription } from "./servicebus/descriptions/rule.ts";
export type { Parameters, PropertyValue, TypedText } from "./servicebus/descriptions/rule-values.ts";
export type { EntityStatus, MessageCounts } from "./servicebus/entities/counts.ts";
export { type EntityFile, EntityFileError, parseEntityFile } from "./servicebus/entities/file.ts";
export type { EntityUse } from "./servicebus/queue/use.ts";
export type { Traffic, TrafficCounts } from "./traffic.ts";
export type { Alarm } from "./util/alarms.ts";

// These two aliases would be an import cycle in deprecated.ts, which boot/open.ts imports.

/**
 * An open broker.
 * @deprecated Use {@link RunningBroker}.
 */
export type BrokerHandle = RunningBroker;

/**
 * The options that `openBroker` and `openAccounts` share.
 * @deprecated Use {@link BrokerOptions}.
 */
export type PlaceOptions = BrokerOptions;
export type { SigningKey } from "./auth/signing-keys.ts";
export type { OAuthOptions } from "./auth/users/oauth.ts";
export type { Scopes } from "./auth/users/scopes.ts";
export type { CertificateLogin } from "./server/certificate-name.ts";
export type { FlowReport, Metered } from "./util/meter.ts";
