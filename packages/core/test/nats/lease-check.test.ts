/** A change of a cursor leaves for NATS while it is permitted, or not at all. */

import { LARGE_PAYLOADS, type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { afterEach, expect, it } from "vitest";
import type { NatsJetStream } from "../../src/nats/jetstream.ts";
import { type Opened, open } from "./harness.ts";

let server: NatsServer;
let opened: Opened;

const SPEC = { queue: "q", filters: ["amqp._.q"], revision: 1, queueId: 1 };
const WIDER = { ...SPEC, filters: ["amqp._.q", "amqp.x"] };

afterEach(async () => {
  await opened.close();
  await server.stop();
});

async function start(): Promise<NatsJetStream> {
  server = await startNats(LARGE_PAYLOADS);
  opened = await open(server);
  await opened.js.createConsumer(SPEC);
  return opened.js;
}

const CHANGES: readonly (readonly [string, (js: NatsJetStream, permit: () => void) => Promise<unknown>])[] = [
  ["an update", (js, permit) => js.updateConsumer(WIDER, permit)],
  ["a deletion", (js, permit) => js.deleteConsumer("q", permit)],
  ["a trim", (js, permit) => js.trim(1, permit)],
  ["a creation", (js, permit) => js.createConsumer({ ...SPEC, queue: "r" }, permit)],
];

it.each(CHANGES)("%s that waits for NATS is not made when it may not be any more", async (_, change) => {
  const js = await start();
  let may = true;
  let asked = 0;
  await server.kill();
  await expect.poll(() => js.isConnected).toBe(false);
  const changing = change(js, () => {
    asked++;
    if (!may) throw new Error("not any more");
  });
  const outcome = expect(changing).rejects.toThrow("not any more");
  await new Promise((resolve) => setTimeout(resolve, 100));
  may = false;
  await server.restart();
  await outcome;
  // Only when it was about to leave.
  expect(asked).toBe(1);
  expect(await js.consumerState("q")).toMatchObject({ filters: SPEC.filters });
  expect(await js.consumerState("r")).toBeUndefined();
});

it.each(CHANGES)("%s leaves in the turn in which it was permitted, before anything else runs", async (_, change) => {
  const js = await start();
  // Cast: the NATS client keeps its socket private.
  const { socket } = (opened.delivering as unknown as { protocol: { transport: { socket: Sent } } }).protocol.transport;
  let written = 0;
  await change(js, () => {
    const before = socket.bytesWritten;
    queueMicrotask(() => {
      written = socket.bytesWritten - before;
    });
  });
  expect(written).toBeGreaterThan(0);
});

interface Sent {
  readonly bytesWritten: number;
}
