// A gateway that is cut off from NATS loses its lease within seconds, but its clients keep their locks and
// subscriptions.
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { expect, it, onTestFinished } from "vitest";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { consumerOf } from "../../harness/rhea/jms.ts";
import { connectTo, openReceiver } from "../../harness/rhea/links.ts";
import { connect, connectionString, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";

async function start(timeToLive?: number) {
  const nats = await startNats();
  onTestFinished(() => nats.stop());
  const open = async () => {
    const tap = await NatsTap.start(nats.port);
    const queues = ["jobs", "unread"].map((Name) => ({ Name, Properties: { LockDuration: "PT5M" } }));
    const env = { NATS_URL: tap.url, AMQP_NATS_TIMEOUT: "300" };
    const { port, stop } = await startNamespace(queues, { env }, [{ Name: "news" }]);
    onTestFinished(() => {
      tap.release();
      return stop();
    });
    const sdk = connect(connectionString(port));
    return { tap, port, sdk, receiver: sdk.createReceiver("jobs", { maxAutoLockRenewalDurationInMs: 0 }) };
  };
  const asking = await open();
  const silent = await open();
  const admin = new ServiceBusAdministrationClient(connectionString(asking.port));
  const count = async (queue: string) => (await admin.getQueueRuntimeProperties(queue)).activeMessageCount;
  /** Resolves when the gateway has missed a question and lost its lease, which a change waits for. */
  const cutOff = async () => {
    silent.tap.cut();
    await Promise.all([count("jobs"), admin.createQueue("barrier")]);
  };
  await asking.sdk.createSender("jobs").sendMessages({ body: "locked", ...(timeToLive && { timeToLive }) });
  return { asking, silent, admin, count, cutOff, locked: await receiveOne(silent.receiver) };
}

/** Attaches to one durable subscription. Another selector replaces it. */
async function subscribe(port: number, selector: string) {
  const properties = { "com.microsoft:is-client-provider": true };
  const login = { username: "RootManageSharedAccessKey", password: "SAS_KEY_VALUE" };
  const connection = await connectTo(port, { ...login, properties, container_id: "shop" });
  const source = {
    ...consumerOf("news", "topic", selector).source,
    address: "news",
    durable: 2,
    expiry_policy: "never",
  };
  return await openReceiver(connection, { name: "orders", source });
}

it("a gateway that reconnects does not requeue a message that a silent one holds", async () => {
  const { asking, cutOff } = await start();
  await asking.receiver.receiveMessages(1, { maxWaitTimeInMs: 1 });
  await cutOff();
  await new Promise<void>((resolve) => {
    asking.tap.intercept = ({ command }) => {
      if (command.includes('"isRecovery":true')) resolve();
      return false;
    };
    asking.tap.cut();
    asking.tap.release();
  });
  await asking.sdk.createSender("jobs").sendMessages({ body: "next" });
  expect((await receiveOne(asking.receiver)).body).toBe("next");
});

it("a message that a silent gateway holds does not expire, but undelivered ones do", async () => {
  const { asking, silent, count, cutOff, locked } = await start(5_000);
  await cutOff();
  // These expire after the locked one.
  for (const queue of ["jobs", "unread"])
    await asking.sdk.createSender(queue).sendMessages({ body: "waiting", timeToLive: 5_000 });
  await expect.poll(() => count("unread")).toBe(0);
  expect(await asking.receiver.peekMessages(5)).toMatchObject([{ body: "locked" }]);
  silent.tap.release();
  await silent.receiver.completeMessage(locked);
});

it("a JMS subscription of a silent gateway is not replaced, but its client can fail over", async () => {
  const { asking, silent, cutOff } = await start();
  await subscribe(silent.port, "kind = 1");
  await cutOff();
  await expect(subscribe(asking.port, "kind = 2").then(() => "attached")).rejects.toMatchObject({
    condition: "amqp:resource-locked",
  });
  await subscribe(asking.port, "kind = 1");
});

it("a JMS subscription gets no second consumer when the first one's gateway misses a question", async () => {
  const { asking, silent } = await start();
  await subscribe(silent.port, "kind = 1");
  silent.tap.intercept = ({ command }) => {
    if (!command.includes('"isKept":true')) return false;
    silent.tap.intercept = () => false;
    return true;
  };
  await expect(subscribe(asking.port, "kind = 1").then(() => "attached")).rejects.toMatchObject({
    condition: "amqp:resource-locked",
  });
});
