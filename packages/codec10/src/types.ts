// The type system of AMQP 1.0 as data: the primitive types with their format codes, and the described types with their
// fields. Readers, writers and every TypeScript type of a performative are derived from these rows, so they cannot
// drift apart. A test derives each row again from docs/spec/amqp-1-0-types.json.

/**
 * The format codes of each primitive type, the general one first (AMQP 1.6). The high digit of a code tells how its
 * value is laid out: 4 nothing, 5 to 9 so many octets as 2^(digit-5), a/b, c/d and e/f a size of 1 or 4 octets.
 */
export const PRIMITIVES = {
  null: [0x40],
  boolean: [0x56, 0x41, 0x42],
  ubyte: [0x50],
  ushort: [0x60],
  uint: [0x70, 0x52, 0x43],
  ulong: [0x80, 0x53, 0x44],
  byte: [0x51],
  short: [0x61],
  int: [0x71, 0x54],
  long: [0x81, 0x55],
  float: [0x72],
  double: [0x82],
  decimal32: [0x74],
  decimal64: [0x84],
  decimal128: [0x94],
  char: [0x73],
  timestamp: [0x83],
  uuid: [0x98],
  binary: [0xb0, 0xa0],
  string: [0xb1, 0xa1],
  symbol: [0xb3, 0xa3],
  list: [0xd0, 0xc0, 0x45],
  map: [0xd1, 0xc1],
  array: [0xf0, 0xe0],
} as const;

/** The name of a primitive type. */
export type PrimitiveName = keyof typeof PRIMITIVES;

/**
 * The described types (AMQP 2.7, 2.8, 3.2, 3.4, 3.5, 4.5, 5.3). `code` is the descriptor. A composite has `fields`:
 * name, type, and what stands for null: "required" where null is an error, a default, or nothing. `symbol[]` is a field
 * that may hold several symbols. A type without fields is `of` one value.
 */
export const DESCRIBED = {
  open: {
    code: 0x10,
    fields: [
      ["containerId", "string", "required"],
      ["hostname", "string"],
      ["maxFrameSize", "uint", 4294967295],
      ["channelMax", "ushort", 65535],
      ["idleTimeOut", "uint"],
      ["outgoingLocales", "symbol[]"],
      ["incomingLocales", "symbol[]"],
      ["offeredCapabilities", "symbol[]"],
      ["desiredCapabilities", "symbol[]"],
      ["properties", "map"],
    ],
  },
  begin: {
    code: 0x11,
    fields: [
      ["remoteChannel", "ushort"],
      ["nextOutgoingId", "uint", "required"],
      ["incomingWindow", "uint", "required"],
      ["outgoingWindow", "uint", "required"],
      ["handleMax", "uint", 4294967295],
      ["offeredCapabilities", "symbol[]"],
      ["desiredCapabilities", "symbol[]"],
      ["properties", "map"],
    ],
  },
  attach: {
    code: 0x12,
    fields: [
      ["name", "string", "required"],
      ["handle", "uint", "required"],
      ["role", "boolean", "required"],
      ["sndSettleMode", "ubyte", 2],
      ["rcvSettleMode", "ubyte", 0],
      ["source", "source"],
      ["target", "target"],
      ["unsettled", "map"],
      ["incompleteUnsettled", "boolean", false],
      ["initialDeliveryCount", "uint"],
      ["maxMessageSize", "ulong"],
      ["offeredCapabilities", "symbol[]"],
      ["desiredCapabilities", "symbol[]"],
      ["properties", "map"],
    ],
  },
  flow: {
    code: 0x13,
    fields: [
      ["nextIncomingId", "uint"],
      ["incomingWindow", "uint", "required"],
      ["nextOutgoingId", "uint", "required"],
      ["outgoingWindow", "uint", "required"],
      ["handle", "uint"],
      ["deliveryCount", "uint"],
      ["linkCredit", "uint"],
      ["available", "uint"],
      ["drain", "boolean", false],
      ["echo", "boolean", false],
      ["properties", "map"],
    ],
  },
  transfer: {
    code: 0x14,
    fields: [
      ["handle", "uint", "required"],
      ["deliveryId", "uint"],
      ["deliveryTag", "binary"],
      ["messageFormat", "uint"],
      ["settled", "boolean"],
      ["more", "boolean", false],
      ["rcvSettleMode", "ubyte"],
      ["state", "delivery-state"],
      ["resume", "boolean", false],
      ["aborted", "boolean", false],
      ["batchable", "boolean", false],
    ],
  },
  disposition: {
    code: 0x15,
    fields: [
      ["role", "boolean", "required"],
      ["first", "uint", "required"],
      ["last", "uint"],
      ["settled", "boolean", false],
      ["state", "delivery-state"],
      ["batchable", "boolean", false],
    ],
  },
  detach: {
    code: 0x16,
    fields: [
      ["handle", "uint", "required"],
      ["closed", "boolean", false],
      ["error", "error"],
    ],
  },
  end: { code: 0x17, fields: [["error", "error"]] },
  close: { code: 0x18, fields: [["error", "error"]] },
  error: {
    code: 0x1d,
    fields: [
      ["condition", "symbol", "required"],
      ["description", "string"],
      ["info", "map"],
    ],
  },
  received: {
    code: 0x23,
    fields: [
      ["sectionNumber", "uint", "required"],
      ["sectionOffset", "ulong", "required"],
    ],
  },
  accepted: { code: 0x24, fields: [] },
  rejected: { code: 0x25, fields: [["error", "error"]] },
  released: { code: 0x26, fields: [] },
  modified: {
    code: 0x27,
    fields: [
      ["deliveryFailed", "boolean"],
      ["undeliverableHere", "boolean"],
      ["messageAnnotations", "map"],
    ],
  },
  source: {
    code: 0x28,
    fields: [
      ["address", "address"],
      ["durable", "uint", 0],
      ["expiryPolicy", "symbol", "session-end"],
      ["timeout", "uint", 0],
      ["dynamic", "boolean", false],
      ["dynamicNodeProperties", "map"],
      ["distributionMode", "symbol"],
      ["filter", "map"],
      ["defaultOutcome", "outcome"],
      ["outcomes", "symbol[]"],
      ["capabilities", "symbol[]"],
    ],
  },
  target: {
    code: 0x29,
    fields: [
      ["address", "address"],
      ["durable", "uint", 0],
      ["expiryPolicy", "symbol", "session-end"],
      ["timeout", "uint", 0],
      ["dynamic", "boolean", false],
      ["dynamicNodeProperties", "map"],
      ["capabilities", "symbol[]"],
    ],
  },
  "delete-on-close": { code: 0x2b, fields: [] },
  "delete-on-no-links": { code: 0x2c, fields: [] },
  "delete-on-no-messages": { code: 0x2d, fields: [] },
  "delete-on-no-links-or-messages": { code: 0x2e, fields: [] },
  coordinator: { code: 0x30, fields: [["capabilities", "symbol[]"]] },
  declare: { code: 0x31, fields: [["globalId", "*"]] },
  discharge: {
    code: 0x32,
    fields: [
      ["txnId", "txn-id", "required"],
      ["fail", "boolean"],
    ],
  },
  declared: { code: 0x33, fields: [["txnId", "txn-id", "required"]] },
  "transactional-state": {
    code: 0x34,
    fields: [
      ["txnId", "txn-id", "required"],
      ["outcome", "outcome"],
    ],
  },
  "sasl-mechanisms": { code: 0x40, fields: [["saslServerMechanisms", "symbol[]", "required"]] },
  "sasl-init": {
    code: 0x41,
    fields: [
      ["mechanism", "symbol", "required"],
      ["initialResponse", "binary"],
      ["hostname", "string"],
    ],
  },
  "sasl-challenge": { code: 0x42, fields: [["challenge", "binary", "required"]] },
  "sasl-response": { code: 0x43, fields: [["response", "binary", "required"]] },
  "sasl-outcome": {
    code: 0x44,
    fields: [
      ["code", "ubyte", "required"],
      ["additionalData", "binary"],
    ],
  },
  // The table of types has no defaults for the header: these are the OASIS text's (AMQP 3.2.1).
  header: {
    code: 0x70,
    fields: [
      ["durable", "boolean", false],
      ["priority", "ubyte", 4],
      ["ttl", "uint"],
      ["firstAcquirer", "boolean", false],
      ["deliveryCount", "uint", 0],
    ],
  },
  "delivery-annotations": { code: 0x71, of: "map" },
  "message-annotations": { code: 0x72, of: "map" },
  properties: {
    code: 0x73,
    fields: [
      ["messageId", "message-id"],
      ["userId", "binary"],
      ["to", "address"],
      ["subject", "string"],
      ["replyTo", "address"],
      ["correlationId", "message-id"],
      ["contentType", "symbol"],
      ["contentEncoding", "symbol"],
      ["absoluteExpiryTime", "timestamp"],
      ["creationTime", "timestamp"],
      ["groupId", "string"],
      ["groupSequence", "uint"],
      ["replyToGroupId", "string"],
    ],
  },
  "application-properties": { code: 0x74, of: "map" },
  data: { code: 0x75, of: "binary" },
  "amqp-sequence": { code: 0x76, of: "list" },
  "amqp-value": { code: 0x77, of: "*" },
  footer: { code: 0x78, of: "map" },
} as const;

/** The name of a described type. */
export type DescribedName = keyof typeof DESCRIBED;
/** The name of a described type that is a list of fields. */
export type CompositeName = {
  [N in DescribedName]: (typeof DESCRIBED)[N] extends { fields: unknown } ? N : never;
}[DescribedName];

/** Which composites a field of any type may hold, by what it requires. */
export const PROVIDERS = {
  source: ["source"],
  target: ["target", "coordinator"],
  "delivery-state": ["received", "accepted", "rejected", "released", "modified", "declared", "transactional-state"],
  outcome: ["accepted", "rejected", "released", "modified", "declared"],
  frame: ["open", "begin", "attach", "flow", "transfer", "disposition", "detach", "end", "close"],
  "sasl-frame": ["sasl-mechanisms", "sasl-init", "sasl-challenge", "sasl-response", "sasl-outcome"],
} as const;

/** An archetype: a set of composites that may fill the same field. */
export type Provided = keyof typeof PROVIDERS;

/** The general form of a row of {@link DESCRIBED}, for code that interprets any row. */
export interface DescribedRow {
  readonly code: number;
  readonly fields?: readonly FieldRow[];
  readonly of?: string;
}
/** A field: its name, its type, and what stands for null. */
export type FieldRow = readonly [name: string, type: string, absent?: string | number | boolean];
