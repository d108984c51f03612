// Encodes an entry of a trace again, for a proxy that changes what it forwards.
import { FRAME_MIN_SIZE, FrameType } from "./constants.ts";
import { frame, methodFrame } from "./method.ts";
import { encodeProperties } from "./properties.ts";
import type { TraceEntry } from "./trace.ts";
import type { ContentMethodName, FieldsInput, MethodName } from "./types.ts";
import { Writer } from "./writer.ts";

/**
 * Returns the frames of an entry. A message gets its method, its content header and its body frames, so its `bodySize`
 * is ignored.
 * @param maxFrameSize the size of body frames; the default is accepted on every connection
 * @throws the error of a "malformed" entry, a RangeError for a "truncated" one, and CodecError for a value that does
 * not fit its field
 */
export function encodeEntry(entry: TraceEntry, maxFrameSize: number = FRAME_MIN_SIZE): Buffer {
  // The compiler cannot see that each name comes with its own fields.
  switch (entry.kind) {
    case "protocol-header":
      return Buffer.from(entry.octets);
    case "heartbeat":
      return frame(FrameType.HEARTBEAT, entry.channel, new Uint8Array(0));
    case "method":
      return methodFrame(entry.channel, entry.method.name, entry.method.fields as FieldsInput<MethodName>);
    case "message": {
      const { channel, method, properties, body } = entry;
      const [writer, chunks] = [new Writer(), [] as Uint8Array[]];
      const fields = method.fields as FieldsInput<ContentMethodName>;
      writer.content(channel, method.name, fields, encodeProperties(properties), body, maxFrameSize);
      writer.flush({ write: (chunk) => chunks.push(chunk) > 0, cork: () => undefined, uncork: () => undefined });
      return Buffer.concat(chunks);
    }
    case "malformed":
      throw entry.error;
    case "truncated":
      throw new RangeError("a truncated entry has no frames");
  }
}
