// Two gateways with the same entities on one nats-server, one of which is killed: locks hold across both, and nothing
// is lost.
import type { ServiceBusReceivedMessage } from "@azure/service-bus";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { type NatsServer, startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { connect, connectionString, entityFile, ruleNames } from "../../harness/servicebus/namespace.ts";

const COUNT = 200;
/** How long a lock lasts, milliseconds. */
const LOCK = 5_000;

let nats: NatsServer;
let env: Readonly<Record<string, string>>;
let stays: Gateway;

beforeAll(async () => {
  nats = await startNats();
  const Properties = { LockDuration: `PT${LOCK / 1_000}S`, MaxDeliveryCount: 100 };
  const queues = [
    { Name: "shared", Properties },
    { Name: "suspended", Properties },
    { Name: "sessions", Properties: { ...Properties, RequiresSession: true } },
  ];
  const topics = [{ Name: "topic", Subscriptions: [{ Name: "one" }] }];
  env = { NATS_URL: nats.url, AMQP_SERVICEBUS_CONFIG: entityFile(queues, topics) };
  stays = await startGateway({ env });
});
afterAll(releaseAll);

describe("two gateways", () => {
  it("never give a message to two clients, and give back what a killed one held", async () => {
    const dies = await startGateway({ env });
    const client = connect(connectionString(stays.port));
    const sender = client.createSender("shared");
    await sender.sendMessages(Array.from({ length: COUNT }, (_, body) => ({ body })));
    const doomed = connect(connectionString(dies.port)).createReceiver("shared");
    const survivor = client.createReceiver("shared");
    const [lost, held] = await Promise.all([doomed.receiveMessages(COUNT / 2), survivor.receiveMessages(COUNT / 2)]);
    const bodies = (messages: readonly ServiceBusReceivedMessage[]): unknown[] => messages.map(({ body }) => body);
    expect(new Set([...bodies(lost), ...bodies(held)]).size).toBe(lost.length + held.length);

    // Half of what the one holds is completed before it is killed: that never comes again.
    const completed = lost.slice(0, lost.length / 2);
    await Promise.all([
      ...completed.map((message) => doomed.completeMessage(message)),
      ...held.map((message) => survivor.completeMessage(message)),
    ]);
    await dies.kill("SIGKILL");
    const owed = new Set(Array.from({ length: COUNT }, (_, body) => body));
    for (const { body } of [...completed, ...held]) owed.delete(body);
    while (owed.size > 0) {
      for (const message of await survivor.receiveMessages(COUNT)) {
        expect(owed.delete(message.body)).toBe(true);
        await survivor.completeMessage(message);
      }
    }
    expect(await survivor.receiveMessages(1, { maxWaitTimeInMs: 1_000 })).toEqual([]);
  });

  it("do not hand out what one of them was sent before it was suspended, and others have completed since", async () => {
    const sleeps = await startGateway({ env });
    const client = connect(connectionString(stays.port));
    const sender = client.createSender("suspended");
    const survivor = client.createReceiver("suspended");
    const late: unknown[] = [];
    connect(connectionString(sleeps.port))
      .createReceiver("suspended")
      .subscribe(
        { processMessage: async ({ body }) => void late.push(body), processError: async () => undefined },
        { maxConcurrentCalls: COUNT },
      );
    await sender.sendMessages({ body: "before" });
    await expect.poll(() => late).toEqual(["before"]);

    // Its pull may end just then: sent to it is only what comes to others after the time of a lock.
    for (let wasSent = false; !wasSent;) {
      process.kill(sleeps.pid, "SIGSTOP");
      const since = Date.now();
      await sender.sendMessages([1, 2, 3].map((body) => ({ body })));
      const owed: Set<unknown> = new Set([1, 2, 3]);
      while (owed.size > 0) {
        for (const message of await survivor.receiveMessages(owed.size)) {
          // The first message comes too where its completion did not get through.
          if (owed.delete(message.body) && Date.now() - since > LOCK) wasSent = true;
          await survivor.completeMessage(message);
        }
      }
      process.kill(sleeps.pid, "SIGCONT");
    }
    await survivor.close();
    await sender.sendMessages({ body: "after" });
    await expect.poll(() => late).toContain("after");
    expect(late).toEqual(["before", "after"]);
    await sleeps.stop();
  });

  it("hand a session of a killed one on, and have the same rules", async () => {
    const dies = await startGateway({ env });
    const client = connect(connectionString(stays.port));
    await client.createSender("sessions").sendMessages([1, 2, 3].map((body) => ({ sessionId: "a", body })));
    const doomed = connect(connectionString(dies.port));
    const session = await doomed.acceptSession("sessions", "a");
    const [first] = await session.receiveMessages(1);
    await session.completeMessage(first as ServiceBusReceivedMessage);
    await doomed.createRuleManager("topic", "one").createRule("more", { sqlExpression: "1=0" });

    await dies.kill("SIGKILL");
    const next = await client.acceptNextSession("sessions");
    const bodies: unknown[] = [];
    while (bodies.length < 2) bodies.push(...(await next.receiveMessages(2)).map(({ body }) => body));
    expect(bodies).toEqual([2, 3]);
    expect(await ruleNames(client.createRuleManager("topic", "one"))).toEqual(["$Default", "more"]);
  });

  it("go on after nats-server was killed", async () => {
    const client = connect(connectionString(stays.port));
    const receiver = client.createReceiver("shared");
    const sender = client.createSender("shared");
    await sender.sendMessages({ body: "before" });
    await nats.restart();
    await sender.sendMessages({ body: "after" });
    const bodies: unknown[] = [];
    while (bodies.length < 2) {
      for (const message of await receiver.receiveMessages(2)) {
        bodies.push(message.body);
        await receiver.completeMessage(message);
      }
    }
    expect(bodies).toEqual(["before", "after"]);
  });
});
