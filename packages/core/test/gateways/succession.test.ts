/**
 * Of a queue that serves one subscription at a time: the next one, on another gateway, begins with what the last gave
 * back.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { until } from "@amqp/harness/patience.ts";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import type { LocalVirtualHost } from "../../src/host/local-virtual-host.ts";
import { Credit } from "../../src/ports/credit.ts";
import type { SubscribeOptions } from "../../src/ports/virtual-host.ts";
import { isRefusal } from "../../src/refusals.ts";
import { before } from "../before.ts";
import { openRig, publish, queueSpec, type Rig, Taker } from "../rig.ts";

let server: NatsServer;
let rigs: readonly [Rig, Rig];
beforeAll(async () => {
  server = await startNats();
});
afterAll(() => server.stop());
beforeEach(async () => {
  // What the second one gives back is long on its way.
  const slow = (): Promise<void> => sleep(200);
  rigs = [
    await openRig(server.url),
    await openRig(server.url, { js: (js) => before(before(js, "settle", slow), "settled", slow) }),
  ];
});
afterEach(async () => {
  const [{ broker }] = rigs;
  await broker.deleteQueue(broker.openClient(), "q", { ifUnused: false, ifEmpty: false });
  for (const rig of rigs) await rig.close();
});

/** Gives back what it has when another one takes its name, as a connection does: at the end of the turn. */
class Holder extends Taker {
  displaced(): void {
    setImmediate(() => this.giveBack());
  }

  giveBack(): void {
    for (const delivery of this.deliveries) delivery.settle("requeue");
  }
}

async function subscribe(broker: LocalVirtualHost, options: Partial<SubscribeOptions>, room: number): Promise<Holder> {
  const holder = new Holder();
  await until(async () => {
    const credits = [new Credit(room)];
    const all = { acknowledge: true, exclusive: false, credits, ...options };
    const subscription = await broker.subscribe(broker.openClient(), "q", holder, all);
    if (isRefusal(subscription)) return false;
    holder.subscription = subscription;
    return true;
  });
  return holder;
}

test.each([
  ["a single active one", { policy: { isSingleActive: true } }, {}],
  ["an exclusive one", {}, { exclusive: true }],
  ["one whose name is taken", {}, { exclusive: true, name: "n" }],
] as const)("a subscription after %s gets the requeued messages first", async (_, queue, options) => {
  const [first, second] = rigs.map(({ broker }) => broker) as [LocalVirtualHost, LocalVirtualHost];
  await first.declareQueue(first.openClient(), queueSpec("q", queue));
  const holder = await subscribe(second, options, 2);
  for (const text of ["1", "2", "3"]) await publish(first, "", "q", text);
  await until(() => holder.deliveries.length === 2);
  const succeeding = subscribe(first, options, 10);
  if (!("name" in options)) {
    // The next one waits, or is refused.
    await sleep(100);
    void holder.subscription?.cancel();
    holder.giveBack();
  }
  const { deliveries } = await succeeding;
  await until(() => deliveries.length === 3);
  expect(deliveries.map(({ body }) => Buffer.from(body).toString())).toEqual(["1", "2", "3"]);
});
