// A gateway that has missed changes of entities does not route by its old records.
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { releaseAll } from "../../harness/owned.ts";
import { tokenFor } from "../../harness/servicebus/entity-file.ts";
import { connect, connectionString, startNamespace } from "../../harness/servicebus/namespace.ts";

let tap: NatsTap;
let away: BootedGateway;
let other: BootedGateway;
let admin: ServiceBusAdministrationClient;

beforeAll(async () => {
  const { url } = await startNats();
  tap = await NatsTap.start(Number(new URL(url).port));
  other = await startNamespace([], { env: { NATS_URL: url } });
  away = await startNamespace([], { env: { NATS_URL: tap.url, AMQP_NATS_TIMEOUT: "120" } });
  // No change and no question may wait for a gateway that does not serve Service Bus.
  await bootGateway({ env: { NATS_URL: url, AMQP_SERVICEBUS: "0" } });
  admin = new ServiceBusAdministrationClient(connectionString(other.port));
});
afterAll(releaseAll);

const bodiesIn = async (path: string): Promise<unknown[]> =>
  (await connect(connectionString(other.port)).createReceiver(path).peekMessages(100)).map(({ body }) => body);

it.for(["cut", "deafen"] as const)(
  "sends follow the changes that were made while NATS was away (%s)",
  async (fault) => {
    const [topic, posted, source, target, disabled, deleted] = [
      `${fault}-t`,
      `${fault}-p`,
      `${fault}-s`,
      `${fault}-f`,
      `${fault}-d`,
      `${fault}-x`,
    ];
    for (const name of [topic, posted]) await admin.createTopic(name);
    for (const name of [source, target, disabled, deleted]) await admin.createQueue(name);
    await admin.createSubscription(topic, "ruled", {
      defaultRuleOptions: { name: "no", filter: { sqlExpression: "1=0" } },
    });
    const client = connect(connectionString(away.port));
    const senders = [topic, source, disabled, deleted].map((name) => client.createSender(name));
    await Promise.all(senders.map((sender) => sender.createMessageBatch()));
    const [forwarding, closed] = [await admin.getQueue(source), await admin.getQueue(disabled)];

    tap[fault]();
    await Promise.all([
      admin.createSubscription(topic, "new"),
      admin.createSubscription(posted, "new"),
      admin.createRule(topic, "ruled", "all", { sqlExpression: "1=1" }),
      admin.updateQueue({ ...forwarding, forwardTo: target }),
      admin.updateQueue({ ...closed, status: "SendDisabled" }),
      admin.deleteQueue(deleted),
    ]);
    const headers = { Authorization: tokenFor(away.port).token };
    const posting = fetch(`http://127.0.0.1:${away.port}/${posted}/messages`, { method: "POST", headers, body: "1" });
    const sending = Promise.allSettled(
      senders.map((sender) => Promise.all([1, 2, 3].map((body) => sender.sendMessages({ body })))),
    );
    // The gateway has read the sends when it answers a later attach on their connection.
    await client.createSender(target).createMessageBatch();
    tap.release();

    expect
      .soft((await sending).map((each) => (each.status === "rejected" ? each.reason.code : "stored")))
      .toEqual(["stored", "stored", "MessagingEntityDisabled", "MessagingEntityNotFound"]);
    expect((await posting).status).toBe(201);
    const paths = [
      `${topic}/Subscriptions/new`,
      `${topic}/Subscriptions/ruled`,
      target,
      `${posted}/Subscriptions/new`,
      disabled,
    ];
    expect(await Promise.all(paths.map(bodiesIn))).toEqual([[1, 2, 3], [1, 2, 3], [1, 2, 3], [1], []]);
  },
);

it("a subscription whose write was not answered gets the messages of every gateway, once a client has seen it", async () => {
  await admin.createTopic("unanswered");
  const sender = connect(connectionString(other.port)).createSender("unanswered");
  const written = Promise.withResolvers<void>();
  tap.intercept = ({ subject, reply, command }, send) => {
    if (!subject.includes(".$entity.")) return false;
    send(command.replace(reply, "_INBOX.nobody"));
    written.resolve();
    return true;
  };
  const own = new ServiceBusAdministrationClient(connectionString(away.port), { retryOptions: { maxRetries: 0 } });
  const creating = own.createSubscription("unanswered", "new").catch(() => undefined);
  await written.promise;
  tap.intercept = () => false;
  tap.cut();
  tap.release();
  await creating;
  expect(await own.subscriptionExists("unanswered", "new")).toBe(true);
  await sender.sendMessages({ body: 1 });
  expect(await bodiesIn("unanswered/Subscriptions/new")).toEqual([1]);
});
