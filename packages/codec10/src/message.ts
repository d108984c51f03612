// A message as its sections (AMQP 3.2), found by their sizes: nothing is decoded before it is asked for. A forwarded
// message keeps its exact octets; `patched` replaces only the header and annotations. Sections come in the order of
// their codes, so a message is seven runs of octets, each of which may be empty.
import type { FieldsOf, Header, Properties } from "./composites.ts";
import { decodeError, invalidField } from "./error.ts";
import { readHeader, readProperties } from "./hot.ts";
import type { Octets } from "./octets.ts";
import { type DecodeLimits, Reader } from "./reader.ts";
import { putDescriptor, putFields, readDescriptor } from "./table.ts";
import { DESCRIBED, type DescribedName } from "./types.ts";
import type { Entries, Value } from "./values.ts";
import { put, putValue, written } from "./writer.ts";

/** The runs of a message in order; the body is one or several sections of one kind. */
export const RUNS = [
  "header",
  "delivery-annotations",
  "message-annotations",
  "properties",
  "application-properties",
  "body",
  "footer",
] as const;
/** A run of octets in a message: a section, or the whole body. */
export type MessagePart = (typeof RUNS)[number];

/** The kinds of body: octets, lists, or one value of any type. */
export type Body =
  | { readonly type: "data"; readonly value: readonly Uint8Array[] }
  | { readonly type: "amqp-sequence"; readonly value: readonly (readonly Value[])[] }
  | { readonly type: "amqp-value"; readonly value: Value };

/** Other annotations; octets are an encoded section, null is none. */
export type AnnotationsPatch = Entries | Uint8Array | null;

/** The sections that may change under way. A section that is undefined stays; null takes it out. */
export interface MessagePatch {
  readonly header?: FieldsOf<"header"> | null | undefined;
  readonly deliveryAnnotations?: AnnotationsPatch | undefined;
  readonly messageAnnotations?: AnnotationsPatch | undefined;
}

/** A message as the encoder takes it. Plain octets are a body of one data section. */
export interface MessageInput {
  readonly header?: FieldsOf<"header"> | undefined;
  readonly deliveryAnnotations?: Entries | undefined;
  readonly messageAnnotations?: Entries | undefined;
  readonly properties?: FieldsOf<"properties"> | undefined;
  readonly applicationProperties?: Entries | undefined;
  readonly body: Body | Uint8Array;
  readonly footer?: Entries | undefined;
}

const BODY = RUNS.indexOf("body");
const FIRST_BODY_CODE = DESCRIBED.data.code;
const FOOTER_CODE = DESCRIBED.footer.code;

/** The sections of an encoded message. An error inside a section is thrown only when that section is decoded. */
export class Message {
  readonly octets: Uint8Array;
  /** The kind of the message's body; undefined if the message has none. */
  readonly bodyType: Body["type"] | undefined;
  readonly #limits: DecodeLimits | undefined;
  /** Where each run starts, and the end of the last one. */
  readonly #starts: readonly number[];

  /** Finds the sections. Throws a CodecError where the octets are no sections, or are out of order. */
  constructor(octets: Uint8Array, limits?: DecodeLimits) {
    this.octets = octets;
    this.#limits = limits;
    const reader = new Reader(octets, 0, limits);
    const starts: number[] = [0];
    let lowest: number = DESCRIBED.header.code; // that may still come
    let bodyType: Body["type"] | undefined;
    while (reader.position < reader.end) {
      const start = reader.position;
      const name = readDescriptor(reader);
      const code = name === undefined ? -1 : DESCRIBED[name].code;
      if (code < lowest || code > FOOTER_CODE)
        throw decodeError(`${name ?? "an unknown type"} is not allowed at this position in a message`);
      const isBody = code >= FIRST_BODY_CODE && code < FOOTER_CODE;
      const run = isBody ? BODY : code === FOOTER_CODE ? BODY + 1 : code - DESCRIBED.header.code;
      while (starts.length <= run) starts.push(start);
      if (isBody) {
        if (bodyType !== undefined && (bodyType !== name || bodyType === "amqp-value")) {
          throw decodeError(`${name} after ${bodyType}`);
        }
        bodyType = name as Body["type"];
        lowest = FIRST_BODY_CODE;
      } else lowest = code + 1;
      reader.skip();
    }
    while (starts.length <= RUNS.length) starts.push(reader.end);
    this.bodyType = bodyType;
    this.#starts = starts;
  }

  /** The encoded octets from one part up to the end of another, or of the same: empty where there is none. */
  slice(from: MessagePart, to: MessagePart = from): Uint8Array {
    return this.octets.subarray(this.#starts[RUNS.indexOf(from)], this.#starts[RUNS.indexOf(to) + 1]);
  }

  get header(): Header | undefined {
    return this.#section("header", readHeader);
  }

  get deliveryAnnotations(): Entries | undefined {
    return this.#section("delivery-annotations", readMap);
  }

  get messageAnnotations(): Entries | undefined {
    return this.#section("message-annotations", readMap);
  }

  get properties(): Properties | undefined {
    return this.#section("properties", readProperties);
  }

  get applicationProperties(): Entries | undefined {
    return this.#section("application-properties", readMap);
  }

  get footer(): Entries | undefined {
    return this.#section("footer", readMap);
  }

  /** The octets of a body that is one data section, as most are; undefined for any other. */
  get data(): Uint8Array | undefined {
    if (this.bodyType !== "data") return undefined;
    const reader = this.#reader("body");
    readDescriptor(reader);
    const data = reader.binary();
    return reader.position === reader.end ? data : undefined;
  }

  get body(): Body | undefined {
    const reader = this.#reader("body");
    const type = this.bodyType;
    if (type === undefined) return undefined;
    if (type === "data") return { type, value: sections(reader, () => reader.binary()) };
    if (type === "amqp-sequence") return { type, value: sections(reader, () => requireList(reader.value())) };
    readDescriptor(reader);
    return { type, value: reader.value() };
  }

  /** The message with another header or other annotations; all the rest is this message's octets, by reference. */
  patched(patch: MessagePatch): readonly Uint8Array[] {
    const { header, deliveryAnnotations, messageAnnotations } = patch;
    const capacity = PATCH_BYTES + encodedLength(deliveryAnnotations) + encodedLength(messageAnnotations);
    const head = written((out) => {
      if (header === undefined) out.copy(this.slice("header"));
      else if (header !== null) putFields(out, "header", header);
      this.#patch(out, "delivery-annotations", deliveryAnnotations);
      this.#patch(out, "message-annotations", messageAnnotations);
    }, capacity);
    const rest = this.slice("properties", "footer");
    return head.length === 0 ? [rest] : [head, rest];
  }

  #patch(
    out: Octets,
    part: "delivery-annotations" | "message-annotations",
    annotations: AnnotationsPatch | undefined,
  ): void {
    if (annotations === undefined) out.copy(this.slice(part));
    else if (annotations instanceof Uint8Array) out.copy(annotations);
    else if (annotations !== null) putMapSection(out, part, annotations);
  }

  #reader(part: MessagePart): Reader {
    const run = RUNS.indexOf(part);
    const reader = new Reader(this.octets, this.#starts[run], this.#limits);
    reader.end = this.#starts[run + 1] as number;
    return reader;
  }

  /** The content of a section that may be absent. */
  #section<T>(part: MessagePart, read: (reader: Reader) => T): T | undefined {
    const run = RUNS.indexOf(part);
    if (this.#starts[run] === this.#starts[run + 1]) return undefined;
    const reader = this.#reader(part);
    readDescriptor(reader);
    return read(reader);
  }
}

/** Room for a header and a few annotations. */
const PATCH_BYTES = 128;

function encodedLength(annotations: AnnotationsPatch | undefined): number {
  return annotations instanceof Uint8Array ? annotations.length : 0;
}

/**
 * Moves a message's footer to the end, where it belongs: rhea writes it before the body. Throws a CodecError for
 * non-sections.
 */
export function withFooterLast(octets: Uint8Array): Uint8Array {
  const reader = new Reader(octets, 0);
  while (reader.position < reader.end) {
    const start = reader.position;
    const name = readDescriptor(reader);
    reader.skip();
    if (name !== "footer") continue;
    const end = reader.position;
    return Buffer.concat([octets.subarray(0, start), octets.subarray(end), octets.subarray(start, end)]);
  }
  return octets;
}

/**
 * Sorts a message's sections into the order of AMQP 3.2, which some clients do not keep. The sections of the body keep
 * their order. Throws a CodecError for non-sections.
 */
export function withSectionsInOrder(octets: Uint8Array): Uint8Array {
  const reader = new Reader(octets, 0);
  const found: { readonly code: number; readonly section: Uint8Array }[] = [];
  while (reader.position < reader.end) {
    const start = reader.position;
    const name = readDescriptor(reader);
    reader.skip();
    found.push({
      code: name === undefined ? -1 : DESCRIBED[name].code,
      section: octets.subarray(start, reader.position),
    });
  }
  return Buffer.concat(found.sort((one, other) => one.code - other.code).map(({ section }) => section));
}

/**
 * Reads the properties from the start of a message, whose body may be cut off. Throws a CodecError for malformed
 * sections.
 */
export function peekProperties(octets: Uint8Array): Properties | undefined {
  const reader = new Reader(octets, 0);
  while (reader.position < reader.end) {
    const name = readDescriptor(reader);
    if (name === "properties") return readProperties(reader);
    if (name === undefined || DESCRIBED[name].code > DESCRIBED.properties.code) break;
    reader.skip();
  }
  return undefined;
}

function readMap(reader: Reader): Entries {
  return reader.map();
}

/** The contents of all sections of the body. */
function sections<T>(reader: Reader, read: () => T): T[] {
  const contents: T[] = [];
  while (reader.position < reader.end) {
    readDescriptor(reader);
    contents.push(read());
  }
  return contents;
}

function requireList(value: Value): readonly Value[] {
  if (!Array.isArray(value)) throw decodeError("an amqp-sequence is a list");
  return value;
}

/** Encodes a message. */
export function encodeMessage(message: MessageInput): Buffer {
  return written((out) => {
    const { header, deliveryAnnotations, messageAnnotations, properties, applicationProperties, footer } = message;
    if (header !== undefined) putFields(out, "header", header);
    if (deliveryAnnotations !== undefined) putMapSection(out, "delivery-annotations", deliveryAnnotations);
    if (messageAnnotations !== undefined) putMapSection(out, "message-annotations", messageAnnotations);
    if (properties !== undefined) putFields(out, "properties", properties);
    if (applicationProperties !== undefined) putMapSection(out, "application-properties", applicationProperties);
    putBody(out, message.body instanceof Uint8Array ? { type: "data", value: [message.body] } : message.body);
    if (footer !== undefined) putMapSection(out, "footer", footer);
  });
}

function putBody(out: Octets, body: Body): void {
  switch (body.type) {
    case "data":
      for (const data of body.value) {
        putDescriptor(out, DESCRIBED.data.code);
        put(out, "binary", data);
      }
      return;
    case "amqp-sequence":
      for (const list of body.value) {
        putDescriptor(out, DESCRIBED["amqp-sequence"].code);
        put(out, "list", list);
      }
      return;
    case "amqp-value":
      putDescriptor(out, DESCRIBED["amqp-value"].code);
      putValue(out, body.value);
      return;
    default:
      throw invalidField("a body is data, amqp-sequence or amqp-value");
  }
}

function putMapSection(out: Octets, name: DescribedName, entries: Entries): void {
  putDescriptor(out, DESCRIBED[name].code);
  put(out, "map", entries);
}

/** The octets that precede the content of a data section, for a body that is appended by reference. */
export function dataSectionHead(length: number): Buffer {
  const head = Buffer.from([0x00, 0x53, DESCRIBED.data.code, 0xb0, 0, 0, 0, 0]);
  if (length > 0xff) {
    head.writeUInt32BE(length, 4);
    return head;
  }
  head[3] = 0xa0;
  head[4] = length;
  return head.subarray(0, 5);
}
