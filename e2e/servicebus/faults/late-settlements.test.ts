// A settlement that NATS delays or cannot take, while its client goes on.
import { setTimeout as sleep } from "node:timers/promises";
import { fields } from "@amqp/codec10";
import { expect, it, onTestFinished } from "vitest";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { until } from "../../harness/patience.ts";
import { connect, connectionString, putToken, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

async function start() {
  const tap = await NatsTap.start(Number(new URL((await startNats()).url).port));
  const queues = [{ Name: "carts", Properties: { RequiresSession: true } }, { Name: "jobs" }];
  const gateway = await startNamespace(queues, { env: { NATS_URL: tap.url } });
  const client = await Transactor.connect(gateway.port, putToken(gateway.port));
  onTestFinished(() => client.destroy());
  return { tap, gateway, client, sdk: connect(connectionString(gateway.port)) };
}

it("a session is free only after its settlements have ended", async () => {
  const { tap, client, sdk } = await start();
  await sdk.createSender("carts").sendMessages(["dead", "next"].map((body) => ({ body, sessionId: "a" })));
  const link = await client.receiver("carts", 1, true, fields({ "com.microsoft:session-filter": "a" }));
  const { delivery } = await client.take(link);
  tap.hold(/^amqp-sb\.carts\.r\./);
  delivery.settle({ type: "rejected" });
  link.detach();
  await until(() => tap.heldCount > 0);
  const receiving = sdk.acceptSession("carts", "a").then(receiveOne);
  await sleep(500);
  tap.release();
  expect((await receiving).body).toBe("next");
});

it("a commit without NATS says that it can be repeated", async () => {
  const { tap, gateway, client, sdk } = await start();
  await sdk.createSender("jobs").sendMessages({ body: "job" });
  const taken = await client.take(await client.receiver("jobs", 1, true));
  const txnId = await client.declare();
  await client.settle(taken, txnId, { type: "accepted" });
  const { length } = gateway.lines;
  tap.cut();
  await until(() => gateway.lines.length > length);
  await sleep(200);
  const outcome = await client.discharge(txnId).finally(() => tap.release());
  expect(outcome).toMatchObject({ error: { description: expect.stringMatching(/NATS is unavailable.*repeat/) } });
});
