// @amqp/codec10: AMQP 1.0 on the wire, octets to values and back, exact and without dependencies.
// Everything that other packages may use is named here one by one; nobody imports another file of this package.
export type {
  AmqpError,
  Attach,
  Begin,
  Close,
  Composite,
  Coordinator,
  DeliveryState,
  Detach,
  Disposition,
  End,
  FieldContent,
  FieldInput,
  FieldsOf,
  Flow,
  Header,
  Holds as ValueOfType,
  Input,
  Mandatory as MandatoryField,
  Member as ProviderName,
  MessageId,
  Open,
  Outcome,
  Performative,
  PerformativeInput,
  Properties,
  Rows as CompositeFieldRows,
  SaslChallenge,
  SaslInit,
  SaslMechanisms,
  SaslOutcome,
  SaslResponse,
  Source,
  Target,
  Transfer,
} from "./composites.ts";
export { ACCEPTED } from "./composites.ts";
export {
  DELIVERY_TAG_MAX,
  ErrorCondition,
  FRAME_HEADER_SIZE,
  FrameType,
  MIN_MAX_FRAME_SIZE,
  ProtocolId,
  ReceiverSettleMode,
  Role,
  SaslCode,
  SenderSettleMode,
  StdDistMode,
  TerminusDurability,
  TerminusExpiryPolicy,
  TxnCapability,
} from "./constants.ts";
export { CodecError, type CodecErrorCondition } from "./error.ts";
export { formatEntry, formatFrame, formatValue } from "./format.ts";
export {
  encodeFrame,
  encodeProtocolHeader,
  type FrameOptions,
  FrameWriter,
  type Payload,
  TRANSFER_HEAD_MAX,
} from "./frame-writer.ts";
export { decodeFrame, type Frame, type FrameLimits, FrameReader, type ProtocolHeader } from "./frames.ts";
export {
  type AnnotationsPatch,
  type Body,
  dataSectionHead,
  encodeMessage,
  Message,
  type MessageInput,
  type MessagePart,
  type MessagePatch,
  peekProperties,
  type RUNS,
  withFooterLast,
  withSectionsInOrder,
} from "./message.ts";
export { type DecodeLimits, decodeExact, decodeValue, elements } from "./reader.ts";
export { descriptorSymbol, toComposite, toDescribed } from "./table.ts";
export {
  type DecodedEntry,
  type Direction,
  readTrace,
  TraceDecoder,
  type TraceEntry,
  type TraceOptions,
} from "./trace.ts";
export {
  type CompositeName,
  DESCRIBED,
  type DescribedName,
  type FieldRow,
  PRIMITIVES,
  PROVIDERS,
  type PrimitiveName,
  type Provided,
} from "./types.ts";
export {
  type ArrayContent,
  type Content,
  type Described,
  type Entries,
  fields,
  lookup,
  symbol,
  type Typed,
  textOf,
  typed,
  typeOf,
  type Value,
} from "./values.ts";
export { arrayOf, encodeValue } from "./writer.ts";
