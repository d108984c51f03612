import { free } from "@amqp/jetstream/util";
import type { PublishSink } from "./ports/jetstream.ts";
import { SinkWrapper } from "./ports/sink-wrapper.ts";

/** Frees a published message's buffers once it is stored. Not for replies, which are reported as stored while still being sent. */
export function freeing(sink: PublishSink, buffers: readonly Uint8Array[]): PublishSink {
  return new SinkWrapper(sink, (tag, outcome, subject) => {
    // Otherwise the message may still be on its way to NATS.
    if (outcome === "stored") buffers.forEach(free);
    sink.published(tag, outcome, subject);
  });
}
