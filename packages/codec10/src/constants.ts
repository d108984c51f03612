// The numbers and names of AMQP 1.0 that are no types: frame types, protocol headers, limits, enumerations and error
// conditions. A test compares them with docs/spec/amqp-1-0-types.json.

/** The type octet of a frame (AMQP 2.3, 5.3). */
export const FrameType = { AMQP: 0, SASL: 1 } as const;
/** The octets of a frame before its body: size, data offset, type and channel. */
export const FRAME_HEADER_SIZE = 8;
/** The least max-frame-size that a peer may announce, which holds for what is sent before open (AMQP 2.8.19). */
export const MIN_MAX_FRAME_SIZE = 512;
/** The most octets of a delivery-tag (AMQP 2.8.7). */
export const DELIVERY_TAG_MAX = 32;

/** Which protocol a header announces: its fifth octet (AMQP 2.2, 5.2.1, 5.3.1). */
export const ProtocolId = { AMQP: 0, TLS: 2, SASL: 3 } as const;
/** One of the protocols of AMQP 1.0. */
export type ProtocolId = (typeof ProtocolId)[keyof typeof ProtocolId];

/** Which end of a link a peer is (2.8.1). */
export const Role = { SENDER: false, RECEIVER: true } as const;
/** Whether a sender settles (2.8.2). */
export const SenderSettleMode = { UNSETTLED: 0, SETTLED: 1, MIXED: 2 } as const;
/** When a receiver settles (2.8.3). */
export const ReceiverSettleMode = { FIRST: 0, SECOND: 1 } as const;
/** The durability levels of a source or target (3.5.5). */
export const TerminusDurability = { NONE: 0, CONFIGURATION: 1, UNSETTLED_STATE: 2 } as const;
/** When a source or target begins to expire (3.5.6). */
export const TerminusExpiryPolicy = {
  LINK_DETACH: "link-detach",
  SESSION_END: "session-end",
  CONNECTION_CLOSE: "connection-close",
  NEVER: "never",
} as const;
/** Whether messages move to a receiver or are copied (3.5.7). */
export const StdDistMode = { MOVE: "move", COPY: "copy" } as const;
/** The outcome of a login (5.3.3.6). */
export const SaslCode = { OK: 0, AUTH: 1, SYS: 2, SYS_PERM: 3, SYS_TEMP: 4 } as const;
/** The capabilities of a transaction coordinator (4.5.7). */
export const TxnCapability = {
  LOCAL_TRANSACTIONS: "amqp:local-transactions",
  DISTRIBUTED_TRANSACTIONS: "amqp:distributed-transactions",
  PROMOTABLE_TRANSACTIONS: "amqp:promotable-transactions",
  MULTI_TXNS_PER_SSN: "amqp:multi-txns-per-ssn",
  MULTI_SSNS_PER_TXN: "amqp:multi-ssns-per-txn",
} as const;

/** The error conditions that the specification names (AMQP 2.8.15 to 2.8.18, 4.5.8). */
export const ErrorCondition = {
  INTERNAL_ERROR: "amqp:internal-error",
  NOT_FOUND: "amqp:not-found",
  UNAUTHORIZED_ACCESS: "amqp:unauthorized-access",
  DECODE_ERROR: "amqp:decode-error",
  RESOURCE_LIMIT_EXCEEDED: "amqp:resource-limit-exceeded",
  NOT_ALLOWED: "amqp:not-allowed",
  INVALID_FIELD: "amqp:invalid-field",
  NOT_IMPLEMENTED: "amqp:not-implemented",
  RESOURCE_LOCKED: "amqp:resource-locked",
  PRECONDITION_FAILED: "amqp:precondition-failed",
  RESOURCE_DELETED: "amqp:resource-deleted",
  ILLEGAL_STATE: "amqp:illegal-state",
  FRAME_SIZE_TOO_SMALL: "amqp:frame-size-too-small",
  CONNECTION_FORCED: "amqp:connection:forced",
  FRAMING_ERROR: "amqp:connection:framing-error",
  CONNECTION_REDIRECT: "amqp:connection:redirect",
  WINDOW_VIOLATION: "amqp:session:window-violation",
  ERRANT_LINK: "amqp:session:errant-link",
  HANDLE_IN_USE: "amqp:session:handle-in-use",
  UNATTACHED_HANDLE: "amqp:session:unattached-handle",
  DETACH_FORCED: "amqp:link:detach-forced",
  TRANSFER_LIMIT_EXCEEDED: "amqp:link:transfer-limit-exceeded",
  MESSAGE_SIZE_EXCEEDED: "amqp:link:message-size-exceeded",
  LINK_REDIRECT: "amqp:link:redirect",
  STOLEN: "amqp:link:stolen",
  UNKNOWN_ID: "amqp:transaction:unknown-id",
  TRANSACTION_ROLLBACK: "amqp:transaction:rollback",
  TRANSACTION_TIMEOUT: "amqp:transaction:timeout",
} as const;
/** One of the conditions that the specification names; others are allowed. */
export type ErrorCondition = (typeof ErrorCondition)[keyof typeof ErrorCondition];
