// Specialized readers for the composites that come with every message: transfer, flow and disposition, which are nearly
// all frames of a busy connection, and a message's header and properties. Interpreting the table costs two to five
// times as much. A test checks them against table.ts with arbitrary fields.
import type { DeliveryState, Disposition, Flow, Header, Properties, Transfer } from "./composites.ts";
import type { Reader } from "./reader.ts";
import { missing, readCompositeField, readMessageId } from "./table.ts";
import { PROVIDERS } from "./types.ts";

const STATES = PROVIDERS["delivery-state"];

/** The fields of a transfer whose descriptor was read. */
export function readTransfer(reader: Reader): Transfer {
  const { end, left } = reader;
  reader.openList();
  const handle = reader.uintField();
  if (handle === undefined) throw missing("transfer", "handle");
  const transfer: Transfer = {
    type: "transfer",
    handle,
    deliveryId: reader.uintField(),
    deliveryTag: reader.binaryField(),
    messageFormat: reader.uintField(),
    settled: reader.booleanField(),
    more: reader.booleanField() ?? false,
    rcvSettleMode: reader.ubyteField(),
    state: reader.left === 0 ? undefined : (readCompositeField(reader, STATES) as DeliveryState | undefined),
    resume: reader.booleanField() ?? false,
    aborted: reader.booleanField() ?? false,
    batchable: reader.booleanField() ?? false,
  };
  reader.closeList(end, left);
  return transfer;
}

/** The fields of a flow whose descriptor was read. */
export function readFlow(reader: Reader): Flow {
  const { end, left } = reader;
  reader.openList();
  const nextIncomingId = reader.uintField();
  const incomingWindow = reader.uintField();
  if (incomingWindow === undefined) throw missing("flow", "incomingWindow");
  const nextOutgoingId = reader.uintField();
  if (nextOutgoingId === undefined) throw missing("flow", "nextOutgoingId");
  const outgoingWindow = reader.uintField();
  if (outgoingWindow === undefined) throw missing("flow", "outgoingWindow");
  const flow: Flow = {
    type: "flow",
    nextIncomingId,
    incomingWindow,
    nextOutgoingId,
    outgoingWindow,
    handle: reader.uintField(),
    deliveryCount: reader.uintField(),
    linkCredit: reader.uintField(),
    available: reader.uintField(),
    drain: reader.booleanField() ?? false,
    echo: reader.booleanField() ?? false,
    properties: reader.mapField(),
  };
  reader.closeList(end, left);
  return flow;
}

/** The fields of a disposition whose descriptor was read. */
export function readDisposition(reader: Reader): Disposition {
  const { end, left } = reader;
  reader.openList();
  const role = reader.booleanField();
  if (role === undefined) throw missing("disposition", "role");
  const first = reader.uintField();
  if (first === undefined) throw missing("disposition", "first");
  const disposition: Disposition = {
    type: "disposition",
    role,
    first,
    last: reader.uintField(),
    settled: reader.booleanField() ?? false,
    state: reader.left === 0 ? undefined : (readCompositeField(reader, STATES) as DeliveryState | undefined),
    batchable: reader.booleanField() ?? false,
  };
  reader.closeList(end, left);
  return disposition;
}

/** The fields of a header whose descriptor was read. */
export function readHeader(reader: Reader): Header {
  const { end, left } = reader;
  reader.openList();
  const header: Header = {
    type: "header",
    durable: reader.booleanField() ?? false,
    priority: reader.ubyteField() ?? 4,
    ttl: reader.uintField(),
    firstAcquirer: reader.booleanField() ?? false,
    deliveryCount: reader.uintField() ?? 0,
  };
  reader.closeList(end, left);
  return header;
}

/** The fields of a properties section whose descriptor was read. */
export function readProperties(reader: Reader): Properties {
  const { end, left } = reader;
  reader.openList();
  const properties: Properties = {
    type: "properties",
    messageId: readMessageId(reader),
    userId: reader.binaryField(),
    to: reader.textField("string"),
    subject: reader.textField("string"),
    replyTo: reader.textField("string"),
    correlationId: readMessageId(reader),
    contentType: reader.textField("symbol"),
    contentEncoding: reader.textField("symbol"),
    absoluteExpiryTime: reader.timestampField(),
    creationTime: reader.timestampField(),
    groupId: reader.textField("string"),
    groupSequence: reader.uintField(),
    replyToGroupId: reader.textField("string"),
  };
  reader.closeList(end, left);
  return properties;
}
