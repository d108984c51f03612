/**
 * `@amqp/protocols/shared`: the links, transactions and message formats that Service Bus shares with AMQP 1.0. Any
 * release may change these exports.
 */

export { toError } from "./amqp10/errors.ts";
export { HeldDeliveries } from "./amqp10/held-input.ts";
export type { IncomingLink, OutgoingLink } from "./amqp10/link-connection.ts";
export { ACCEPTED, Confirms, type NotStored, RELEASED } from "./amqp10/links/confirms.ts";
export { DeliveryEncoder } from "./amqp10/links/delivered.ts";
export { hasSelector, readFilters, toSelects } from "./amqp10/links/filters.ts";
export { Answers } from "./amqp10/management-node/answers.ts";
export {
  type ConnectionNodes,
  DELAYED_DELIVERY,
  DYNAMIC,
  type NodeConnection,
  type Nodes,
  planSubscription,
  type Subscription,
  type SubscriptionPlan,
  type SubscriptionRequest,
} from "./amqp10/nodes.ts";
export { Coordinator, type Transactor } from "./amqp10/transactions/coordinator.ts";
export {
  type Commit,
  inTransaction,
  type TransactionalState,
  Transactions,
} from "./amqp10/transactions/transactions.ts";
export { toField, toValue } from "./message/convert.ts";
export { changesTo, inTypeOf, type MessageEdit, withChanges } from "./message/edit.ts";
export {
  type BrowsedMessage,
  checkLoopingMove,
  ExplorerError,
  editing,
  isSelected,
  type MessageSelection,
  type MoveOptions,
  type MoveProgress,
  MoveTally,
  type MoveTarget,
  type QueueExplorer,
} from "./message/explorer.ts";
export type { JsonObject } from "./message/json.ts";
export { idToText } from "./message/message-id.ts";
