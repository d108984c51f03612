// What test suites need of an emulator: to know when it is ready, to begin anew, and to run beside others.
import { ServiceBusAdministrationClient, type ServiceBusClient } from "@azure/service-bus";
import { beforeAll, describe, expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { startNats } from "../harness/nats/server.ts";
import { connect, connectionString, entityFile, startNamespace } from "../harness/servicebus/namespace.ts";

let port = 0;

beforeAll(async () => {
  const topics = [{ Name: "events", Subscriptions: [{ Name: "all" }] }];
  const detecting = { Name: "unique", Properties: { RequiresDuplicateDetection: true } };
  ({ port } = await startNamespace([{ Name: "orders" }, detecting], {}, topics));
});

const bodies = async (client: ServiceBusClient, queue: string): Promise<unknown[]> =>
  (await client.createReceiver(queue).peekMessages(10)).map(({ body }) => body);

const reset = (what: "$messages" | "$entities", headers: Readonly<Record<string, string>> = {}): Promise<Response> =>
  fetch(`http://127.0.0.1:${port}/${what}`, { method: "DELETE", headers });

async function queues(client: ServiceBusAdministrationClient): Promise<string[]> {
  const names: string[] = [];
  for await (const { name } of client.listQueues()) names.push(name);
  return names;
}

describe("health", () => {
  it("is the emulator's answer", async () => {
    const response = await fetch(`http://127.0.0.1:${port}/health`);
    expect(response.status).toBe(200);
    expect(await response.json()).toEqual({ status: "healthy", message: "Service is healthy." });
  });

  it("is bad while no message can be stored", async () => {
    const nats = await startNats();
    const env = { NATS_URL: nats.url, AMQP_SERVICEBUS_CONFIG: entityFile([]) };
    const { port: other } = await bootGateway({ env });
    const health = async (): Promise<number> => (await fetch(`http://127.0.0.1:${other}/health`)).status;
    expect(await health()).toBe(200);
    await nats.kill();
    await expect.poll(health).toBe(503);
    await nats.restart();
    await expect.poll(health).toBe(200);
  });
});

it.for(["Contoso.Ordering.IntegrationTests.Checkout.EmptyBasketTests", "Outer+Inner"])(
  "the key name %s is refused with the rule for names",
  async (name) => {
    const send = (key?: string) =>
      connect(connectionString(port, key, name))
        .createSender("orders")
        .sendMessages({ body: 1 });
    await expect(send()).rejects.toThrow("at most 50 letters");
    await expect(send("wrong")).rejects.toThrow("InvalidSignature");
  },
);

describe("a reset", () => {
  it("deletes messages and their duplicate history, while clients stay connected", async () => {
    const client = connect(connectionString(port));
    const [orders, unique] = [client.createSender("orders"), client.createSender("unique")];
    await orders.sendMessages([{ body: 1 }, { body: 2 }]);
    await client.createSender("events").sendMessages({ body: 3 });
    await unique.sendMessages({ messageId: "a", body: 4 });
    const receiver = client.createReceiver("orders");
    const [held] = await receiver.receiveMessages(1);
    if (held === undefined) throw new Error("nothing was received");
    expect((await reset("$messages")).status).toBe(200);
    await expect(receiver.completeMessage(held)).rejects.toMatchObject({ code: "MessageLockLost" });
    expect([await bodies(client, "orders"), await bodies(client, "unique")]).toEqual([[], []]);
    expect(await client.createReceiver("events", "all").peekMessages(1)).toEqual([]);
    await unique.sendMessages({ messageId: "a", body: 5 });
    await orders.sendMessages({ body: 6 });
    expect(await bodies(client, "unique")).toEqual([5]);
    const [next] = await receiver.receiveMessages(1);
    expect(next?.body).toBe(6);
  });

  it("is refused to web pages, and for a wrong token", async () => {
    expect((await reset("$messages", { Origin: "http://127.0.0.1:1" })).status).toBe(401);
    expect((await reset("$messages", { Authorization: "SharedAccessSignature sr=x&sig=x&se=1&skn=x" })).status).toBe(
      401,
    );
  });
});

describe("a key name of its own", () => {
  const named = (name: string): string => connectionString(port, "SAS_KEY_VALUE", name);

  it("has a private namespace that begins with the entities of the file", async () => {
    const [one, other] = [connect(named("run-1")), connect(named("run-2"))];
    await one.createSender("orders").sendMessages({ body: "first" });
    await other.createSender("orders").sendMessages({ body: "second" });
    expect([await bodies(one, "orders"), await bodies(other, "orders")]).toEqual([["first"], ["second"]]);
    const [mine, shared] = [named("run-1"), connectionString(port)].map(
      (each) => new ServiceBusAdministrationClient(each),
    );
    await mine?.createQueue("own", { forwardTo: "orders" });
    await one.createSender("own").sendMessages({ body: "forwarded" });
    expect(await bodies(connect(named("run-1")), "orders")).toEqual(["first", "forwarded"]);
    expect(await queues(mine as ServiceBusAdministrationClient)).toEqual(["orders", "own", "unique"]);
    expect(await queues(shared as ServiceBusAdministrationClient)).toEqual(["orders", "unique"]);
    await expect(
      connect(connectionString(port)).createSender("run-1:orders").sendMessages({ body: "x" }),
    ).rejects.toMatchObject({
      code: "MessagingEntityNotFound",
    });
  });
});

it("everything is deleted at once", async () => {
  const client = new ServiceBusAdministrationClient(connectionString(port));
  await Promise.all(Array.from({ length: 20 }, (_, number) => client.createQueue(`made-${number}`)));
  expect((await reset("$entities")).status).toBe(200);
  expect(await queues(client)).toEqual([]);
  // Another namespace keeps what it has.
  const other = new ServiceBusAdministrationClient(connectionString(port, "SAS_KEY_VALUE", "run-1"));
  expect(await queues(other)).toContain("orders");
});
