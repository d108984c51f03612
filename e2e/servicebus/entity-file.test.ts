// Config.json decides which entities a namespace has: after an edit, at a namespace's first use, and after a reset.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { beforeAll, describe, expect, it } from "vitest";
import { type BootedGateway, bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { startNats } from "../harness/nats/server.ts";
import { endTest, temporaryFolder } from "../harness/owned.ts";
import { tokenFor } from "../harness/servicebus/entity-file.ts";
import { connect, connectionString, receiveOne } from "../harness/servicebus/namespace.ts";

type Env = Readonly<Record<string, string>>;

const ROOT = "RootManageSharedAccessKey";
const ORDERS = { Name: "orders" };
const SESSIONS = { Name: "orders", Properties: { RequiresSession: true } };
const config = (...Namespaces: object[]): Env => ({
  AMQP_SERVICEBUS_CONFIG: JSON.stringify({ UserConfig: { Namespaces } }),
  AMQP_SERVICEBUS_ADMIN_PORT: "none",
});

const listed = <T>(items: AsyncIterable<T>): Promise<T[]> => Readable.from(items).toArray();
const client = ({ port }: BootedGateway, name = ROOT) => connect(connectionString(port, undefined, name));
const admin = ({ port }: BootedGateway, name = ROOT) =>
  new ServiceBusAdministrationClient(connectionString(port, undefined, name));
const queues = async (gateway: BootedGateway, name = ROOT): Promise<string[]> =>
  (await listed(admin(gateway, name).listQueues())).map((queue) => queue.name);
const count = async (gateway: BootedGateway, name = ROOT): Promise<number | undefined> =>
  (await admin(gateway, name).getQueueRuntimeProperties("orders")).totalMessageCount;
const send = (gateway: BootedGateway, name = ROOT, queue = "orders"): Promise<void> =>
  client(gateway, name).createSender(queue).sendMessages({ body: "kept", sessionId: "s" });

async function ask({ port }: BootedGateway, route: string, headers: Env = {}): Promise<number> {
  const [method = "", path] = route.split(" ");
  return (await fetch(`http://127.0.0.1:${port}${path}`, { method, headers })).status;
}

/** Returns a function that stops the previous gateway, and starts one with another file on the same data. */
async function restarter(env: Env = {}): Promise<(namespace: object) => Promise<BootedGateway>> {
  const { url } = await startNats();
  let gateway: BootedGateway | undefined;
  return async (namespace) => {
    await endTest();
    await gateway?.stop();
    gateway = await bootGateway({ env: { NATS_URL: url, ...config(namespace), ...env } });
    return gateway;
  };
}

describe("an edited file", () => {
  it.each([
    ["turning sessions on", [{ Queues: [ORDERS] }], { Queues: [SESSIONS] }, "queue with RequiresSession"],
    ["turning sessions off", [{ Queues: [SESSIONS] }], { Queues: [ORDERS] }, "queue without RequiresSession"],
    ["turning a queue into a topic", [{ Queues: [ORDERS] }], { Topics: [ORDERS] }, "topic"],
    ["bringing a queue back with sessions", [{ Queues: [ORDERS] }, {}], { Queues: [SESSIONS] }, "queue with"],
  ])("is refused if %s would strand messages, and applies once they are gone", async (_, earlier, edited, shape) => {
    const restart = await restarter();
    const [first = {}, ...later] = earlier;
    await send(await restart(first));
    for (const namespace of later) await restart(namespace);
    await expect(restart(edited)).rejects.toThrow(new RegExp(`orders cannot become a ${shape}.* 1 of its messages`));
    const undone = await restart(first);
    expect(await count(undone)).toBe(1);
    await ask(undone, "DELETE /$messages");
    const { lines } = await restart(edited);
    expect(lines.map(({ msg }) => msg).join()).toContain("since the last start orders was changed");
  });

  it.each<[string, Env]>([
    ["the shared stream", {}],
    ["its own stream", { AMQP_STREAM_PER_VHOST: "1" }],
  ])("reaches a test run's namespace on %s, whose leftovers do not stop the start", async (_, env) => {
    const restart = await restarter(env);
    const before = await restart({ Queues: [ORDERS, { Name: "gone" }] });
    await send(before, "run-1");
    await admin(before, "run-1").createQueue("own");
    const after = await restart({ Queues: [SESSIONS, { Name: "added" }] });
    expect(await queues(after, "run-1")).toEqual(["added", "orders", "own"]);
    expect(after.lines.map(({ msg }) => msg).join()).toMatch(
      /run-1:orders cannot become .* until the namespace is reset/,
    );
    expect((await receiveOne(client(after, "run-1").createReceiver("orders"))).body).toBe("kept");
    expect(await ask(after, "POST /$reset?namespace=run-1")).toBe(200);
    expect(await admin(after, "run-1").getQueue("orders")).toMatchObject({ requiresSession: true });
  });

  it("keeps what clients have changed in a namespace that the file has not been applied to", async () => {
    const { url } = await startNats();
    // Such a namespace has the records that earlier releases wrote.
    const before = await bootGateway({
      env: { NATS_URL: url, AMQP_SERVICEBUS: "1", AMQP_SERVICEBUS_ADMIN_PORT: "none" },
    });
    await admin(before, "tenant").createQueue("orders", { maxDeliveryCount: 2 });
    await before.stop();
    const after = await bootGateway({ env: { NATS_URL: url, ...config({ Queues: [ORDERS, { Name: "added" }] }) } });
    expect(await queues(after, "tenant")).toEqual(["added", "orders"]);
    expect(await admin(after, "tenant").getQueue("orders")).toMatchObject({ maxDeliveryCount: 2 });
  });

  it("leaves no messages of a removed queue behind after a reset", async () => {
    const restart = await restarter();
    await send(await restart({ Queues: [ORDERS] }));
    expect(await ask(await restart({}), "POST /$reset")).toBe(200);
    expect(await count(await restart({ Queues: [ORDERS] }))).toBe(0);
  });
});

describe("two gateways with a file of two namespaces", () => {
  const rule = { Name: "red", Properties: { FilterType: "Sql", SqlFilter: { SqlExpression: "color = 'red'" } } };
  const topics = [{ Name: "events", Subscriptions: [{ Name: "all", Rules: [rule] }] }];
  const file = config({ Name: "shop", Queues: [ORDERS] }, { Name: "Billing", Queues: [ORDERS], Topics: topics });
  let one: BootedGateway;
  let other: BootedGateway;

  beforeAll(async () => {
    one = await bootGateway({ env: file });
    other = await bootGateway({ env: { ...file, NATS_URL: one.natsUrl } });
  });

  it("select a namespace by the key's name", async () => {
    const names = [ROOT, "run-1", "billing", "Billing.run-1"];
    const hasTopic = await Promise.all(names.map((name) => admin(one, name).topicExists("events")));
    expect(hasTopic).toEqual([false, false, true, true]);
    await send(one, "Billing");
    expect(await Promise.all(names.map((name) => count(other, name)))).toEqual([0, 0, 1, 0]);
  });

  it("fill a namespace again after its entities were cleared, but not after a client has deleted them", async () => {
    await admin(one, "run-2").deleteQueue("orders");
    expect([await queues(one, "run-2"), await queues(other, "run-2")]).toEqual([[], []]);
    const authorization = tokenFor(one.port, undefined, "run-2").token;
    expect(await ask(one, "DELETE /$entities", { authorization })).toBe(200);
    expect([await queues(other, "run-2"), await queues(one, "run-2")]).toEqual([["orders"], ["orders"]]);
  });

  it.each([
    ["billing.run-3", "?namespace=billing.run-3"],
    ["billing", "?namespace=BILLING"],
  ])("reset %s to the file, keep its links, and leave other namespaces alone", async (name, query) => {
    const changing = admin(one, name);
    await changing.updateQueue({ ...(await changing.getQueue("orders")), maxDeliveryCount: 2 });
    await changing.deleteRule("events", "all", "red");
    await changing.createSubscription("events", "own");
    await changing.createQueue("own");
    const sender = client(other, name).createSender("orders");
    await sender.sendMessages({ body: "old" });
    await sender.scheduleMessages({ body: "later" }, new Date(Date.now() + 3_600_000));
    const receiver = client(other, name).createReceiver("orders");
    await receiver.deadLetterMessage(await receiveOne(receiver));
    await send(one, "billing.run-30");
    const untouched = await count(one, "billing.run-30");
    expect(await ask(one, `POST /$reset${query}`)).toBe(200);
    const restored = admin(other, name);
    expect([await queues(other, name), await count(other, name)]).toEqual([["orders"], 0]);
    expect(await restored.getQueue("orders")).toMatchObject({ maxDeliveryCount: 10 });
    expect(await listed(restored.listSubscriptions("events"))).toMatchObject([{ subscriptionName: "all" }]);
    expect(await listed(restored.listRules("events", "all"))).toMatchObject([{ name: "red" }]);
    await sender.sendMessages({ body: "new" });
    expect((await receiveOne(receiver)).body).toBe("new");
    expect(await count(one, "billing.run-30")).toBe(untouched);
  });

  it("restore the default namespace's deleted and replaced entities, also in concurrent resets", async () => {
    await send(one, "run-4");
    await admin(one).deleteQueue("orders");
    await admin(one).createTopic("orders");
    await admin(one).createSubscription("orders", "own");
    expect(await Promise.all([one, other].map((gateway) => ask(gateway, "POST /$reset")))).toEqual([200, 200]);
    await send(other);
    expect([await queues(one), await count(one), await count(one, "run-4")]).toEqual([["orders"], 1, 1]);
  });

  it("delete the messages of a named namespace without a token", async () => {
    await send(one, "run-5");
    expect(await ask(one, "DELETE /$messages?namespace=run-5")).toBe(200);
    expect(await count(one, "run-5")).toBe(0);
  });

  it("refuse an unclear reset, and delete nothing", async () => {
    await send(one, "run-6");
    const authorization = tokenFor(one.port, undefined, "run-6").token;
    expect(await ask(one, "POST /$reset?namespace=run-7", { authorization })).toBe(400);
    expect(await ask(one, "POST /$reset?namespace=run-6", { origin: "http://127.0.0.1:1" })).toBe(401);
    for (const query of ["namespace=", "namespace=a:b", "namespace=run-6&namespace=b", "name=run-6"])
      expect(await ask(one, `POST /$reset?${query}`, { authorization }), query).toBe(400);
    expect(await ask(one, "GET /$reset?namespace=run-6")).toBe(405);
    expect(await ask(one, "DELETE /orders?namespace=run-6", { authorization })).toBe(400);
    expect(await count(one, "run-6")).toBe(1);
  });
});

describe("with a file of keys", () => {
  const keys = (entries: Env): Env => {
    const file = join(temporaryFolder("keys"), "keys.json");
    const rows = Object.entries(entries).map(([name, key]) => [name, { key, rights: ["Manage"] }]);
    writeFileSync(file, JSON.stringify(Object.fromEntries(rows)));
    return { AMQP_SERVICEBUS_KEYS: file };
  };

  it("a namespace with a secret key is reset only with that key", async () => {
    const gateway = await bootGateway({ env: { ...config({}), ...keys({ [ROOT]: "SAS_KEY_VALUE", "*": "secret" }) } });
    expect(await ask(gateway, "POST /$reset?namespace=tenant")).toBe(401);
    const authorization = tokenFor(gateway.port, "secret", "tenant").token;
    expect(await ask(gateway, "POST /$reset?namespace=tenant", { authorization })).toBe(200);
  });

  it("a namespace that no key selects stops the start", async () => {
    const env = { ...config({}, { Name: "billing" }), ...keys({ billing: "secret" }) };
    expect(await refusalToBoot({ env })).toContain("no key of AMQP_SERVICEBUS_KEYS selects the namespace billing");
  });
});

it.each([
  [[{ Name: "shop" }, { Name: "SHOP" }], "the namespace name SHOP is taken"],
  [[{}, {}], "a further namespace needs a Name"],
  [[], "Namespaces is empty"],
])("the namespaces %j stop the start", async (namespaces, reason) => {
  expect(await refusalToBoot({ env: config(...namespaces) })).toContain(reason);
});
