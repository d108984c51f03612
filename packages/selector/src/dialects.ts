/**
 * Where the JMS selector, Service Bus's SQL filter and its SQL rule action differ, as one table each: the lexer, the
 * parser and the compiled functions ask here and know no dialect by name. Sources: "Jakarta n" is a section of Jakarta
 * Messaging 3.1 (the same text as JMS 2.0); "filter syntax", "action syntax" and "payloads" are Azure's pages "SQL
 * filter syntax", "SQL action syntax" and "Messages, payloads, and serialization".
 */

/** The rules in which the dialects differ. */
export interface Dialect {
  /** Words that cannot be names unless delimited; each is also the switch for its part of the grammar. */
  readonly keywords: ReadonlySet<string>;
  /** A name without delimiters. */
  readonly name: RegExp;
  /**
   * The delimiters that may stand around any other name: the opening character, and the closing one, which is doubled
   * inside.
   */
  readonly delimiters: ReadonlyMap<string, string>;
  /** Double quotes enclose strings too, and `0x…` is a string of these characters in upper case. */
  readonly amqpLiterals?: true;
  /** Numeric literals, tried in this order: bigint is an exact number, number an approximate one. */
  readonly numbers: readonly (readonly [literal: RegExp, read: (literal: string) => bigint | number])[];
  /** Words that are functions where a parenthesis follows. */
  readonly functions: ReadonlySet<string>;
  /** Names with @ before them stand for values that come with the text. */
  readonly parameters: boolean;
  /**
   * The properties that `sys.` reaches, by name in lower case. Without it there are no scopes, and names are
   * case-sensitive.
   */
  readonly systemProperties: ReadonlyMap<string, SystemProperty> | undefined;
  /** NULL is a value, not just a part of IS NULL. */
  readonly nullLiteral: boolean;
  /** IN and LIKE take literals only. */
  readonly literalOperands: boolean;
  /** ESCAPE takes any string, and may end a pattern. */
  readonly looseEscapes?: true;
  /**
   * Refused, as by Azure: a value as a condition, IS NULL after an expression, `.5`, `5.`, `sys.Subject` and an unused
   * parameter.
   */
  readonly isStrict?: boolean;
  /** Strings have an order; else they compare with = and <> only. */
  readonly orderedStrings: boolean;
  /** Whether `+` joins strings. */
  readonly concatenation: boolean;
  /** The result of comparing unlike types, whichever the operator. */
  readonly unlikeTypes: false | undefined;
}

export interface SystemProperty {
  readonly name: string;
  readonly readOnly: boolean;
}

// The broker properties of the payloads page, and those of them that it calls read-only.
const SETTABLE = [
  "ContentType",
  "CorrelationId",
  "Label",
  "MessageId",
  "PartitionKey",
  "ReplyTo",
  "ReplyToSessionId",
  "ScheduledEnqueueTimeUtc",
  "SessionId",
  "TimeToLive",
  "To",
  "ViaPartitionKey",
];
const READ_ONLY = [
  "DeadLetterSource",
  "DeliveryCount",
  "EnqueuedSequenceNumber",
  "EnqueuedTimeUtc",
  "ExpiresAtUtc",
  "LockedUntilUtc",
  "LockToken",
  "SequenceNumber",
  "Size",
  "State",
  "ForcePersistence",
];

const withoutSuffix = (literal: string): string => literal.replace(/[lfd]$/i, "");

export const JMS: Dialect = {
  keywords: new Set(["NOT", "AND", "OR", "BETWEEN", "LIKE", "IN", "IS", "ESCAPE", "NULL", "TRUE", "FALSE"]),
  // Jakarta 3.8.1.1: Java's identifiers. The dot is Apache's: its AMQP filter writes JMSPriority as amqp.priority.
  name: /[\p{L}\p{Nl}\p{Sc}\p{Pc}][\p{L}\p{Nl}\p{Sc}\p{Pc}\p{Nd}\p{Mn}\p{Mc}.]*/uy,
  // Not in the specification, but in Qpid Broker-J's grammar: the only way to a name like x-retries.
  delimiters: new Map([['"', '"']]),
  // Jakarta 3.8.1.1: Java's literals.
  numbers: [
    [/(?:\d+\.\d*|\.\d+)(?:e[+-]?\d+)?[fd]?|\d+(?:e[+-]?\d+[fd]?|[fd])/iy, (text) => Number(withoutSuffix(text))],
    [/0x[\da-f]+l?/iy, (text) => BigInt(text.replace(/l$/i, ""))],
    [/0[0-7]+l?/iy, (text) => BigInt(`0o${withoutSuffix(text)}`)],
    [/(?:0|[1-9]\d*)l?/iy, (text) => BigInt(withoutSuffix(text))],
  ],
  functions: new Set(),
  parameters: false,
  systemProperties: undefined,
  nullLiteral: false,
  literalOperands: true,
  orderedStrings: false,
  concatenation: false,
  unlikeTypes: false, // "If the comparison of non-like type values is attempted, the value of the operation is false."
};

export const SERVICE_BUS_FILTER: Dialect = {
  keywords: new Set(["NOT", "AND", "OR", "LIKE", "IN", "IS", "ESCAPE", "NULL", "TRUE", "FALSE"]),
  name: /\p{L}[\p{L}\p{Nd}_]*/uy,
  delimiters: new Map([
    ['"', '"'],
    ["[", "]"],
  ]),
  numbers: [
    [/(?:\d+\.\d*|\.\d+)(?:e[+-]?\d+)?|\d+e[+-]?\d+/iy, Number],
    [/\d+/y, BigInt],
  ],
  functions: new Set(["EXISTS", "NEWID", "PROPERTY", "P"]),
  parameters: true,
  systemProperties: systemProperties(),
  nullLiteral: true,
  literalOperands: false,
  orderedStrings: true, // The page is silent: taken, so that no rule that Azure takes is refused.
  // "Operators follow C# implicit conversion semantics": C# joins strings with +, and has no 5 == "5" at all, so that
  // neither the comparison nor its negation may match.
  concatenation: true,
  unlikeTypes: undefined,
};

/** The SQL filter of AMQP Filter Expressions 1.0, as far as RabbitMQ has it. */
export const AMQP_SQL: Dialect = {
  ...SERVICE_BUS_FILTER,
  name: /(?:h|header)\.priority\b|(?:p|properties)\.(?:(?:message|user|correlation|group|reply_to_group)_id|to|subject|reply_to|content_(?:type|encoding)|(?:absolute_expiry|creation)_time|group_sequence)\b|(?:(?:a|application_properties)\.)?[A-Za-z]\w*/y,
  delimiters: new Map([["[", "]"]]),
  amqpLiterals: true,
  functions: new Set(["UTC"]),
  parameters: false,
  systemProperties: undefined,
  nullLiteral: false,
  concatenation: false,
  unlikeTypes: false,
};

export const SERVICE_BUS_ACTION: Dialect = {
  ...SERVICE_BUS_FILTER,
  keywords: new Set(["SET", "REMOVE", "NULL", "TRUE", "FALSE"]),
  functions: new Set(["NEWID", "PROPERTY", "P"]),
};

export const RULE_FILTER: Dialect = { ...SERVICE_BUS_FILTER, looseEscapes: true };

function systemProperties(): ReadonlyMap<string, SystemProperty> {
  const byName = new Map<string, SystemProperty>();
  for (const name of SETTABLE) byName.set(name.toLowerCase(), { name, readOnly: false });
  for (const name of READ_ONLY) byName.set(name.toLowerCase(), { name, readOnly: true });
  return byName.set("subject", { name: "Label", readOnly: false }); // "`Label` or `Subject`"
}
