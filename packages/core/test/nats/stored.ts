// How many messages the stream holds: what queues want, and what the next trim takes.
import type { JetStream } from "../../src/ports/jetstream.ts";

export async function stored(js: JetStream): Promise<number> {
  return (await js.streamState()).messages;
}
