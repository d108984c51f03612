/**
 * @amqp/broker: an AMQP 0-9-1 server whose queues are JetStream consumers.
 *
 * This file is the package's public API. `openBroker` composes JetStream, the topology, the core and the front end in the order
 * of HIP §5; `apps/gateway` uses it, and so can any other program.
 */

import type { BrokerOptions, RunningBroker } from "./boot/open.ts";

export type { NameRule } from "@amqp/translator";
export {
  type AuthenticatedUser,
  type Authenticator,
  type Credentials,
  isLoginRefused,
  type LoginRefused,
} from "./auth/authenticator.ts";
export { ALGORITHMS as TOKEN_ALGORITHMS, type TokenRules } from "./auth/jwt.ts";
export { checkEnforceable, type Enforcer } from "./auth/users/enforcement.ts";
export { matchesPassword } from "./auth/users/passwords.ts";
export { checkRight } from "./auth/users/rights.ts";
export type { Users } from "./auth/users/store.ts";
export {
  describeUser,
  InvalidUser,
  permissionIn,
  readUser,
  type TopicPermission,
  type User,
  type UserPermission,
  withoutTopicPermissions,
  withPermission,
  withTopicPermission,
} from "./auth/users/user.ts";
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
export {
  type BrokerManagement,
  type ManagementUser,
  type ServiceBusVisit,
  visitServiceBus,
} from "./boot/open-management.ts";
export type { CalloutOptions } from "./boot/options.ts";
export { LoginsRequired } from "./boot/stored-users.ts";
export type {
  ChannelReport,
  ConnectionDescription,
  ConnectionReport,
  ConsumerActivity,
  ConsumerReport,
  DescribedConnection,
  ExchangeReport,
  GatewayReport,
  Gathered,
  Inspector,
  QueueCounters,
  QueueDetails,
  QueueListOptions,
  QueueReport,
  RefusalReport,
} from "./core/monitoring/reports.ts";
export type { TracedMessage, Tracer } from "./core/monitoring/tracer.ts";
export type { Credit, CreditWaiter } from "./core/ports/credit.ts";
export type { PublishOutcome, PublishSink } from "./core/ports/jetstream.ts";
export type { Delivery, MessageFormat, Outcome, Properties as EncodedProperties } from "./core/ports/message.ts";
export type { ExchangeSpec, QueueSpec } from "./core/ports/specs.ts";
export type {
  BindingSpec,
  Browser,
  Client,
  FrontEnd,
  Published,
  QueueCounts,
  QueueDescription,
  Retry,
  Route,
  RoutedMessage,
  StreamOffset,
  SubscribeOptions,
  Subscriber,
  Subscription,
  UserRights,
  VirtualHost,
  Watcher,
} from "./core/ports/virtual-host.ts";
export type { Keep } from "./core/retention/trim-pace.ts";
export type { CommitOutcome, Settlement } from "./core/storage/transaction.ts";
export {
  type BusLogin,
  type BusPair,
  type Counters,
  DEFAULT_LIMITS,
  REFUSALS,
  RETIRED_REFUSALS,
} from "./deprecated.ts";
export type { Log, LogLine } from "./logger.ts";
export {
  type BindingDeclaration,
  type ExchangeDeclaration,
  type QueueDeclaration,
  queuePolicy,
} from "./management/declarations.ts";
export type {
  AfterGet,
  Consumption,
  InJson,
  ManagedMessage,
  Management,
  MessageProperties,
  MessageToPublish,
  TakenMessage,
} from "./management/management.ts";
export { NotStored } from "./management/management.ts";
export type { Preview, Previewer } from "./management/preview.ts";
export {
  type BrowsedMessage,
  type DeadLetterGroup,
  type DeadLetterGroups,
  type DeathSummary,
  ExplorerError,
  groupDeadLetters,
  type MessageSelection,
  type MoveOptions,
  type MoveProgress,
  type MoveTarget,
  type QueueExplorer,
  readPage,
} from "./message/explorer.ts";
export type { JsonObject } from "./message/json.ts";
export type { NatsConnections } from "./nats/connection/connection.ts";
export type { LatencyCounts } from "./nats/latency.ts";
export { type InspectOptions, inspectStorage, type StorageReport } from "./nats/provision/deployment.ts";
export type { StreamLimits, TenantStreams } from "./nats/provision/placement.ts";
export { WINDOW_OCTETS as UNCONFIRMED_OCTETS } from "./nats/publish/in-flight.ts";
export { listDeploymentStreams, type StreamList } from "./nats/stream/deployment-streams.ts";
export { StorageRolledBack } from "./nats/stream/rollback.ts";
export type { StoredStream, StreamReplica } from "./nats/stream/storage-report.ts";
export {
  isRefusal,
  type NotImplemented,
  notImplemented,
  REFUSALS as ACTIVE_REFUSALS,
  type Refusal,
  type RefusalName,
  type RefusalRow,
  type Scope as RefusalScope,
} from "./refusals.ts";
export type { ConnectionStatistics, ProtocolName } from "./server/connection-registry.ts";
export type { Limits } from "./server/limits.ts";
export type { Protocol, ProtocolConnection, Services, SharedProtocol } from "./server/protocol.ts";
export { type Network, parseNetwork } from "./server/proxy-protocol.ts";
export { findFreePort, type Listening, type ListenOptions } from "./server/server.ts";
export { CertificateError, type TlsOptions } from "./server/tls.ts";
export { LINGER, type Transport } from "./server/transport.ts";
export {
  type AdministeredEntity,
  AdministrationError,
  type AdministrationFailure,
  type Page,
  type RuntimeCounts,
  type ServiceBusAdministration,
} from "./servicebus/administration.ts";
export type { Identity } from "./servicebus/auth/identities.ts";
export { RIGHTS as SERVICE_BUS_RIGHTS, type Right, type SharedAccessKey } from "./servicebus/auth/sas.ts";
export { splitSubscription, subscriptionPath } from "./servicebus/entities/addresses.ts";
export type { AuthorizationRule } from "./servicebus/entities/authorization-rules.ts";
export type { EntityStatus, MessageCounts } from "./servicebus/entities/counts.ts";
export type { EntityDescription, EntityKind, Properties } from "./servicebus/entities/description.ts";
export { type EntityFile, EntityFileError, parseEntityFile } from "./servicebus/entities/file.ts";
export type { CorrelationFilter, RuleDescription } from "./servicebus/entities/rule.ts";
export type { Parameters, PropertyValue, TypedText } from "./servicebus/entities/rule-values.ts";
export type {
  ExploredEntity,
  ExploredSession,
  ServiceBusExplorer,
  SubscriptionMatch,
} from "./servicebus/explorer/explorer.ts";
export type { LockAction } from "./servicebus/nats/announcements.ts";
export { RestError } from "./servicebus/rest/errors.ts";
export type { RestMessage, RestValue } from "./servicebus/rest/message.ts";
export type { RestMessaging } from "./servicebus/rest/messaging.ts";
export type { Traffic, TrafficCounts } from "./traffic.ts";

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
export { checkSettingsChange, isPlacementKey, type PolicyKind, type SettingsChange } from "./core/policies/changes.ts";
export type { MessageContent } from "./core/ports/message.ts";
export type { Profile } from "./core/ports/profile.ts";
export type { ExchangeBindingSpec } from "./core/ports/specs.ts";
export type { ExchangeBindingDeclaration } from "./management/declarations.ts";
export { versionRisks } from "./nats/api/servers.ts";
export { hasSpareSubscriptions } from "./nats/connection/subscription-limit.ts";
export { limitIn } from "./nats-limits.ts";
export type { Alarm } from "./util/alarms.ts";
export { type JsonFile, parseJsonFile } from "./util/json-file.ts";
