/**
 * Many bindings of one queue, made one after the other: its consumer gets too much for a while, and the queue never
 * does.
 */

import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { exchangeSpec, openRig, publish, queueSpec, type Rig, Taker } from "../rig.ts";

const KEYS: readonly string[] = Array.from({ length: 150 }, (_, number) => `key-${number}`);

let server: NatsServer;
let rig: Rig;

beforeAll(async () => {
  server = await startNats();
  rig = await openRig(server.url);
});
afterAll(async () => {
  await rig.close();
  await server.stop();
});

test("the queue gets what is bound, from each bind on, and its consumer has its own filters in the end", async () => {
  const { broker, js } = rig;
  const session = broker.openClient();
  await broker.declareExchange(exchangeSpec("x", "topic"));
  await broker.declareQueue(session, queueSpec("q"));
  for (const [place, key] of KEYS.entries()) {
    for (const text of ["early", "foreign"]) await publish(broker, "x", text === "early" ? key : "other", text);
    expect(await broker.bind(session, [{ queue: "q", exchange: "x", key, arguments: "" }])).toMatchObject({ done: 1 });
    await publish(broker, "x", key, `${place}`);
  }
  const taker = await Taker.on(broker, session, "q", KEYS.length);
  const texts = (): string[] => taker.deliveries.map(({ body }) => Buffer.from(body).toString());
  await expect.poll(texts).toEqual(KEYS.map((_, place) => `${place}`));
  const filters = async (): Promise<number | undefined> => (await js.consumerState("q"))?.filters.length;
  await expect.poll(filters).toBe(KEYS.length + 1);
});
