/**
 * `@amqp/broker/internal`: what the gateway needs beyond the public API. Any release may change or remove these names, so the
 * gateway depends on the broker of exactly its own version.
 */

export {
  hasSpareSubscriptions,
  limitIn,
  type StreamList,
  WINDOW_OCTETS as UNCONFIRMED_OCTETS,
} from "@amqp/jetstream/internal";
export { queueSettings } from "@amqp/topology";
export { toName } from "@amqp/translator";
export {
  type AuthenticatedUser,
  type Authenticator,
  type Credentials,
  isLoginRefused,
  type LoginRefused,
} from "./auth/authenticator.ts";
export { postForm, requestJson, requestText } from "./auth/issuer-request.ts";
export { ALGORITHMS as TOKEN_ALGORITHMS } from "./auth/jwt.ts";
export { isSharedSecret, SHARED_SECRET_ALGORITHMS } from "./auth/signing-keys.ts";
export { checkEnforceable, type Enforcer } from "./auth/users/enforcement.ts";
export { discoveryUrlOf } from "./auth/users/oauth.ts";
export { algorithmOf, matchesPassword } from "./auth/users/passwords.ts";
export { checkRight } from "./auth/users/rights.ts";
export type { Users } from "./auth/users/store.ts";
export {
  describeUser,
  isUnrestricted,
  permissionIn,
  withoutTopicPermissions,
  withPermission,
  withTopicPermission,
} from "./auth/users/user.ts";
export {
  type BrokerManagement,
  type ManagementUser,
  type ServiceBusVisit,
  visitServiceBus,
} from "./boot/open-management.ts";
export { processResources } from "./core/monitoring/resources.ts";
export { checkSettingsChange, isPlacementKey } from "./core/policies/changes.ts";
export { overruledSettings } from "./core/policies/effective.ts";
export { allMatches } from "./core/policies/patterns.ts";
export { type Behaviour, serves } from "./core/ports/behaviours.ts";
export type { CommitOutcome, Settlement } from "./core/ports/commit.ts";
export type { Credit, CreditWaiter } from "./core/ports/credit.ts";
export type { PublishSink } from "./core/ports/jetstream.ts";
export type { MessageContent } from "./core/ports/message.ts";
export type {
  ChannelReport,
  ConnectionDescription,
  ConnectionReport,
  ConsumerActivity,
  ConsumerReport,
  DelayedQuery,
  DelayedReport,
  DescribedConnection,
  ExchangeReport,
  GatewayReport,
  Gathered,
  HeldReport,
  Inspector,
  QueueDetails,
  QueueLength,
  QueueListOptions,
  QueueSize,
  RefusalReport,
  StorageUse,
  WaitingMessage,
} from "./core/ports/reports.ts";
export type { PolicyKind, SettingsChange } from "./core/ports/settings-change.ts";
export type { ExchangeBindingSpec, ExchangeSpec } from "./core/ports/specs.ts";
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
export { PROFILE_NAMES } from "./core/replicas/replica-lease.ts";
export { isCheckpointSubject } from "./core/storage/checkpoints.ts";
export type { ExchangeBindingDeclaration } from "./management/declarations.ts";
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
  changeProperties,
  type OutgoingMessage,
  type PropertyChanges,
  Relay,
  type RelayConsumeOptions,
  type RelayedMessage,
  type RelayReceiver,
} from "./management/relay.ts";
export { fromRequeuedCopy, toRequeuedCopy } from "./management/requeued-copy.ts";
export type { MessageEdit } from "./message/edit.ts";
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
  repairMessage,
  type SearchOptions,
} from "./message/explorer.ts";
export type { JsonObject } from "./message/json.ts";
export { type ReadableBody, toReadable } from "./message/readable-body.ts";
export { type InspectOptions, inspectStorage, type StorageReport } from "./nats/provision/deployment.ts";
export { deploymentStreams, listDeploymentStreams } from "./nats/provision/deployment-streams.ts";
export { requiredSizeOf, serviceBusStream } from "./nats/provision/specs.ts";
export { isRefusal, type Refusal, textIn } from "./refusals.ts";
export { RABBITMQ_VERSION } from "./server/identity.ts";
export type { Protocol, ProtocolConnection, Services, SharedProtocol } from "./server/protocol.ts";
export { type Network, parseNetwork } from "./server/proxy-protocol.ts";
export { findFreePort } from "./server/server.ts";
export { clientCertificateFault, isKnownCipher, toSecureContext } from "./server/tls.ts";
export { CLOSE_LINGER_MS, CLOSE_LINGER_MS as LINGER, type Transport } from "./server/transport.ts";
export {
  type AdministeredEntity,
  AdministrationError,
  type AdministrationFailure,
  type Page,
  type RuntimeCounts,
  type ServiceBusAdministration,
} from "./servicebus/administration.ts";
export { emulatorToken } from "./servicebus/auth/sas.ts";
export { splitSubscription, subscriptionPath } from "./servicebus/descriptions/addresses.ts";
export type { AuthorizationRule } from "./servicebus/descriptions/authorization-rules.ts";
export { SEND_DEFAULTS } from "./servicebus/descriptions/description.ts";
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
export { isLocal } from "./util/is-local.ts";
export { type JsonFile, parseJsonFile } from "./util/json-file.ts";
export type { FlowReport, Metered } from "./util/meter.ts";
