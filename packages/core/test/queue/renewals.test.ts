// The pull requests that a real server gets while keys with an id pour into the stream.
import { setTimeout as sleep } from "node:timers/promises";
import { startNats } from "@amqp/harness/nats/server.ts";
import { connect } from "@nats-io/transport-node";
import { expect, onTestFinished, test } from "vitest";
import { exchangeSpec, openRig, publish, queueSpec, Taker } from "../rig.ts";

const USUAL_EXPIRY_NS = 2_500_000_000;
const BINDINGS = {
  deep: "order.*.created",
  searching: "order.*.paid",
  literal: "order.7.paid",
  elsewhere: "invoice.#",
};

test("only an idle consumer that would search the new keys renews its pulls early", async () => {
  const server = await startNats();
  const rig = await openRig(server.url);
  const native = await connect({ servers: server.url });
  onTestFinished(async () => {
    await native.close();
    await rig.close();
    await server.stop();
  });
  const { broker } = rig;
  const session = broker.openClient();
  await broker.declareExchange(exchangeSpec("x", "topic"));
  for (const [queue, key] of Object.entries(BINDINGS)) {
    await broker.declareQueue(session, queueSpec(queue));
    await broker.bind(session, [{ queue, exchange: "x", key, arguments: "" }]);
    if (queue !== "deep") await Taker.on(broker, session, queue, 1_000);
  }
  const early = new Set<string | undefined>();
  native.subscribe("$JS.API.CONSUMER.MSG.NEXT.AMQP.*", {
    callback: (_, request) => {
      const queue = request.subject.split(".").at(-1) ?? "";
      if (queue in BINDINGS && request.json<{ expires: number }>().expires < USUAL_EXPIRY_NS) early.add(queue);
    },
  });
  const body = new Uint8Array(2_048);
  for (let id = 0; !early.has("searching"); await sleep(100)) {
    for (const end = id + 999; id < end;) native.publish(`amqp.x.order.${id++}.created`, body);
    await native.request(`amqp.x.order.${id++}.created`, body, { timeout: 30_000 });
    await publish(broker, "", "literal", "shows how far the stream has grown");
    expect(id).toBeLessThan(200_000);
  }
  // The others have renewed theirs by then.
  await sleep(3_000);
  expect([...early]).toEqual(["searching"]);
});
