// How many messages the stream holds: what queues want, and what the next trim takes.
import type { JetStream } from "../../src/core/ports/jetstream.ts";

export async function stored(bus: JetStream): Promise<number> {
  return (await bus.streamState()).messages;
}
