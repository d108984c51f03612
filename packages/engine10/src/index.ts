// @amqp/engine10: AMQP 1.0 connections, sessions and links as state machines, without a socket, clock or promise.
// Everything that other packages may use is named here one by one; nobody imports another file of this package.
export type {
  AttachFields,
  IncomingDelivery,
  Link,
  LinkBase,
  OutgoingDelivery,
  Receiver,
  Sender,
  SendOptions,
  Session,
} from "./endpoints.ts";
export { Engine, type EngineOptions, type OpenFields } from "./engine.ts";
export type {
  AttachEvent,
  AttachedEvent,
  BeginEvent,
  CloseEvent,
  CreditEvent,
  DetachEvent,
  DetachedEvent,
  DrainedEvent,
  EndEvent,
  EndedBy,
  Event,
  OpenEvent,
  OutcomeEvent,
  SaslChallengeEvent,
  SaslInitEvent,
  SaslResponseEvent,
  SettledEvent,
} from "./events.ts";
export type { ClientSecurity, ServerSecurity } from "./handshake.ts";
export { type ErrorInput, errorOf, type StateInput } from "./inputs.ts";
export { DEFAULT_LIMITS, type Limits } from "./limits.ts";
export { LinkRegistry, type NamedLink } from "./registry.ts";
