// The one error that this package throws: for malformed input, or a value that cannot be encoded. Readers and writers
// throw it; an engine puts its condition and message into the error of a close, end or detach.

/** The error conditions that a codec's error carries (AMQP 2.8.15, 2.8.16). */
export type CodecErrorCondition =
  | "amqp:connection:framing-error" // no frame can be formed of the octets
  | "amqp:decode-error" // a frame's octets do not add up to the types that they announce
  | "amqp:invalid-field" // a mandatory field is null, or a value does not fit its type
  | "amqp:resource-limit-exceeded"; // nested too deep, or too many values

/** Thrown for malformed input and for values that cannot be encoded; nothing else is thrown by this package. */
export class CodecError extends Error {
  override readonly name: string = "CodecError";
  readonly condition: CodecErrorCondition;
  /**
   * The channel of the frame whose performative is malformed. Where it is known, the frame was whole: a reader may go
   * on with the next one.
   */
  readonly channel: number | undefined;

  constructor(condition: CodecErrorCondition, message: string, channel?: number) {
    super(message);
    this.condition = condition;
    this.channel = channel;
  }
}

/** A CodecError for octets that do not add up. */
export function decodeError(message: string): CodecError {
  return new CodecError("amqp:decode-error", message);
}

/** A CodecError for a value that does not fit its type, and for a mandatory field that is missing. */
export function invalidField(message: string): CodecError {
  return new CodecError("amqp:invalid-field", message);
}
