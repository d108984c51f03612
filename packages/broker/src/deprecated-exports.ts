/**
 * Names that only the gateway needs, and that stay at the package's root because a release exported them, or a
 * signature with them.
 */
export {
  /** @deprecated Internal to the gateway. */
  checkSettingsChange,
  /** @deprecated Internal to the gateway. */
  isPlacementKey,
} from "@amqp/core";
export {
  /** @deprecated Internal to the gateway. */
  type InspectOptions,
  /** @deprecated Internal to the gateway. */
  inspectStorage,
  /** @deprecated Internal to the gateway. */
  listDeploymentStreams,
  /** @deprecated Internal to the gateway. */
  type StorageReport,
} from "@amqp/core/nats";
export {
  /** @deprecated Internal to the gateway. */
  type BindingSpec,
  /** @deprecated Internal to the gateway. */
  type Browser,
  /** @deprecated Internal to the gateway. */
  type ChannelReport,
  /** @deprecated Internal to the gateway. */
  type CommitOutcome,
  /** @deprecated Internal to the gateway. */
  type ConnectionDescription,
  /** @deprecated Internal to the gateway. */
  type ConnectionReport,
  /** @deprecated Internal to the gateway. */
  type ConsumerActivity,
  /** @deprecated Internal to the gateway. */
  type ConsumerReport,
  /** @deprecated Internal to the gateway. */
  type Credit,
  /** @deprecated Internal to the gateway. */
  type CreditWaiter,
  /** @deprecated Internal to the gateway. */
  type DelayedQuery,
  /** @deprecated Internal to the gateway. */
  type DelayedReport,
  /** @deprecated Internal to the gateway. */
  type DescribedConnection,
  /** @deprecated Internal to the gateway. */
  type ExchangeBindingSpec,
  /** @deprecated Internal to the gateway. */
  type ExchangeReport,
  /** @deprecated Internal to the gateway. */
  type ExchangeSpec,
  /** @deprecated Internal to the gateway. */
  type FrontEnd,
  /** @deprecated Internal to the gateway. */
  type GatewayReport,
  /** @deprecated Internal to the gateway. */
  type Gathered,
  /** @deprecated Internal to the gateway. */
  isRefusal,
  /** @deprecated Internal to the gateway. */
  type JsonFile,
  /** @deprecated Internal to the gateway. */
  type MessageContent,
  /** @deprecated Internal to the gateway. */
  type PolicyKind,
  /** @deprecated Internal to the gateway. */
  type Published,
  /** @deprecated Internal to the gateway. */
  type PublishSink,
  /** @deprecated Internal to the gateway. */
  parseJsonFile,
  /** @deprecated Internal to the gateway. */
  type QueueCounts,
  /** @deprecated Internal to the gateway. */
  type QueueDescription,
  /** @deprecated Internal to the gateway. */
  type QueueDetails,
  /** @deprecated Internal to the gateway. */
  type QueueListOptions,
  /** @deprecated Internal to the gateway. */
  type Refusal,
  /** @deprecated Internal to the gateway. */
  type RefusalReport,
  /** @deprecated Internal to the gateway. */
  type Retry,
  /** @deprecated Internal to the gateway. */
  type Route,
  /** @deprecated Internal to the gateway. */
  type RoutedMessage,
  /** @deprecated Internal to the gateway. */
  type SettingsChange,
  /** @deprecated Internal to the gateway. */
  type Settlement,
  /** @deprecated Internal to the gateway. */
  type StreamOffset,
  /** @deprecated Internal to the gateway. */
  type SubscribeOptions,
  /** @deprecated Internal to the gateway. */
  type Subscriber,
  /** @deprecated Internal to the gateway. */
  type Subscription,
  /** @deprecated Internal to the gateway. */
  type WaitingMessage,
  /** @deprecated Internal to the gateway. */
  type Watcher,
} from "@amqp/core/ports";
export {
  /** @deprecated Internal to the gateway. */
  hasSpareSubscriptions,
  /** @deprecated Internal to the gateway. */
  limitIn,
  /** @deprecated Internal to the gateway. */
  type StreamList,
  /** @deprecated Internal to the gateway. */
  WINDOW_OCTETS as UNCONFIRMED_OCTETS,
} from "@amqp/jetstream/internal";
export {
  /** @deprecated Internal to the gateway. */
  type AfterGet,
  /** @deprecated Internal to the gateway. */
  ALGORITHMS as TOKEN_ALGORITHMS,
  /** @deprecated Internal to the gateway. */
  type BindingDeclaration,
  /** @deprecated Internal to the gateway. */
  type BrowsedMessage,
  /** @deprecated Internal to the gateway. */
  CLOSE_LINGER_MS as LINGER,
  /** @deprecated Internal to the gateway. */
  type Consumption,
  /** @deprecated Internal to the gateway. */
  type Credentials,
  /** @deprecated Internal to the gateway. */
  type DeadLetterGroup,
  /** @deprecated Internal to the gateway. */
  type DeadLetterGroups,
  /** @deprecated Internal to the gateway. */
  type DeathSummary,
  /** @deprecated Internal to the gateway. */
  describeUser,
  /** @deprecated Internal to the gateway. */
  type ExchangeBindingDeclaration,
  /** @deprecated Internal to the gateway. */
  type ExchangeDeclaration,
  /** @deprecated Internal to the gateway. */
  ExplorerError,
  /** @deprecated Internal to the gateway. */
  findFreePort,
  /** @deprecated Internal to the gateway. */
  groupDeadLetters,
  /** @deprecated Internal to the gateway. */
  type InJson,
  /** @deprecated Internal to the gateway. */
  isLoginRefused,
  /** @deprecated Internal to the gateway. */
  type JsonObject,
  /** @deprecated Internal to the gateway. */
  type LoginRefused,
  /** @deprecated Internal to the gateway. */
  type ManagedMessage,
  /** @deprecated Internal to the gateway. */
  type Management,
  /** @deprecated Internal to the gateway. */
  type MessageEdit,
  /** @deprecated Internal to the gateway. */
  type MessageProperties,
  /** @deprecated Internal to the gateway. */
  type MessageSelection,
  /** @deprecated Internal to the gateway. */
  type MessageToPublish,
  /** @deprecated Internal to the gateway. */
  type MoveOptions,
  /** @deprecated Internal to the gateway. */
  type MoveProgress,
  /** @deprecated Internal to the gateway. */
  type MoveTarget,
  /** @deprecated Internal to the gateway. */
  matchesPassword,
  /** @deprecated Internal to the gateway. */
  type Network,
  /** @deprecated Internal to the gateway. */
  NotStored,
  /** @deprecated Internal to the gateway. */
  type Preview,
  /** @deprecated Internal to the gateway. */
  type Previewer,
  /** @deprecated Internal to the gateway. */
  type ProtocolConnection,
  /** @deprecated Internal to the gateway. */
  parseNetwork,
  /** @deprecated Internal to the gateway. */
  permissionIn,
  /** @deprecated Internal to the gateway. */
  type QueueDeclaration,
  /** @deprecated Internal to the gateway. */
  type QueueExplorer,
  /** @deprecated Internal to the gateway. */
  queuePolicy,
  /** @deprecated Internal to the gateway. */
  readPage,
  /** @deprecated Internal to the gateway. */
  type SearchOptions,
  /** @deprecated Internal to the gateway. */
  type TakenMessage,
  /** @deprecated Internal to the gateway. */
  type Transport,
  /** @deprecated Internal to the gateway. */
  type Users,
  /** @deprecated Internal to the gateway. */
  withPermission,
} from "@amqp/protocols";
export {
  /** @deprecated Internal to the gateway. */
  type AdministeredEntity,
  /** @deprecated Internal to the gateway. */
  AdministrationError,
  /** @deprecated Internal to the gateway. */
  type AdministrationFailure,
  /** @deprecated Internal to the gateway. */
  type AuthorizationRule,
  /** @deprecated Internal to the gateway. */
  type ExploredEntity,
  /** @deprecated Internal to the gateway. */
  type ExploredSession,
  /** @deprecated Internal to the gateway. */
  type LockAction,
  /** @deprecated Internal to the gateway. */
  type Page,
  /** @deprecated Internal to the gateway. */
  RestError,
  /** @deprecated Internal to the gateway. */
  type RestMessage,
  /** @deprecated Internal to the gateway. */
  type RestMessaging,
  /** @deprecated Internal to the gateway. */
  type RestValue,
  /** @deprecated Internal to the gateway. */
  type RuntimeCounts,
  /** @deprecated Internal to the gateway. */
  type ServiceBusAdministration,
  /** @deprecated Internal to the gateway. */
  type ServiceBusExplorer,
  /** @deprecated Internal to the gateway. */
  type SubscriptionMatch,
  /** @deprecated Internal to the gateway. */
  splitSubscription,
  /** @deprecated Internal to the gateway. */
  subscriptionPath,
} from "@amqp/servicebus";
export {
  /** @deprecated Internal to the gateway. */
  type BrokerManagement,
  /** @deprecated Internal to the gateway. */
  type ManagementUser,
  /** @deprecated Internal to the gateway. */
  type ServiceBusVisit,
  /** @deprecated Internal to the gateway. */
  visitServiceBus,
} from "./boot/open-management.ts";
