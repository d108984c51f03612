// A key as user and password, with the frames of Qpid JMS.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import rhea, { type Connection } from "rhea";
import { beforeAll, describe, expect, it } from "vitest";
import { login } from "../../harness/amqplib/logins.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { browserOf, consumerOf, type Destination, textMessage } from "../../harness/rhea/jms.ts";
import { connectTo, openReceiver, openSender, type Received, send } from "../../harness/rhea/links.ts";
import { connectionString, startNamespace } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

const KEYS = {
  root: { key: "root key", rights: ["Manage"] },
  sender: { key: "sender key", rights: ["Send"] },
  "*": { key: "any key", rights: ["Manage"] },
};
const UNAUTHORIZED = { condition: "amqp:unauthorized-access" };
const FAILED = rhea.types.wrap_described(rhea.types.wrap_list([true]), 0x27);

function consume(connection: Connection, address: string, type: Destination, name?: string): Promise<Received> {
  const durable = name === undefined ? {} : { expiry_policy: "never", distribution_mode: "copy" };
  const source = { ...consumerOf(address, type).source, default_outcome: FAILED, ...durable };
  return openReceiver(connection, { source, autoaccept: false, ...(name !== undefined && { name }) });
}

describe.each([
  ["none", []],
  ["keys", ["--auth", "keys"]],
  ["users", ["--user", "admin:secret"]],
])("with the auth mode %s, a key as password", (mode, args) => {
  let port = 0;
  const as = (username: string, password: string): Promise<Connection> => connectTo(port, { username, password });
  const sendTo = async (connection: Connection, address: string, text: string): Promise<string> =>
    await send(await openSender(connection, address), textMessage(address, "queue", text));

  beforeAll(async () => {
    const file = join(temporaryFolder("amqp-keys"), "keys.json");
    writeFileSync(file, JSON.stringify(KEYS));
    const env = { AMQP_SERVICEBUS_KEYS: file, AMQP_SERVICEBUS_ADMIN_PORT: "none", AMQP_LOGIN_DELAY: "0" };
    const Properties = { LockDuration: "PT5M", MaxDeliveryCount: 2 };
    const queues = ["plain", "returned", "from", "to", "spaced"].map((Name) => ({ Name, Properties }));
    const topics = [{ Name: "news", Subscriptions: [{ Name: "one" }, { Name: "two" }] }];
    ({ port } = await startNamespace(queues, { args, env }, topics));
  });

  it("has the key's rights, and no others", async () => {
    const sender = await as("sender", "sender key");
    expect(await sendTo(sender, "plain", "x")).toBe("accepted");
    await expect(consume(sender, "plain", "queue")).rejects.toMatchObject(UNAUTHORIZED);
    await expect(consume(sender, "news", "topic", "one")).rejects.toMatchObject(UNAUTHORIZED);
    await expect(openSender(sender, "missing")).rejects.toMatchObject({ condition: "amqp:not-found" });
    // Without it, Qpid JMS attaches a link to each destination.
    expect(sender.offered_capabilities).not.toContain("ANONYMOUS-RELAY");
    const root = await as("root", "root key");
    await expect(openReceiver(root, browserOf("plain", " "))).rejects.toMatchObject({ condition: "amqp:not-allowed" });
    const { texts } = await consume(root, "plain", "queue");
    await until(() => texts.length > 0);
    expect(texts).toEqual(["x"]);
    if (mode === "none") {
      await expect(sendTo(await as("root", "sender key"), "plain", "y")).rejects.toMatchObject(UNAUTHORIZED);
      return;
    }
    expect(await as("root", "sender key").catch(() => "refused")).toBe("refused");
    await expect(openSender(root, "/exchanges/amq.topic/a")).rejects.toBeDefined();
    await expect(openReceiver(root, { source: { dynamic: true } })).rejects.toMatchObject(UNAUTHORIZED);
    await expect(login(port, { user: "root", password: "root key" })).rejects.toThrow("403");
  });

  it("reaches a subscription by its path, or by the name of a durable consumer", async () => {
    const root = await as("root", "root key");
    await sendTo(root, "news", "x");
    const one = await consume(root, "news/Subscriptions/one", "queue");
    const two = await consume(root, "news", "topic", "two|global2");
    await until(() => one.texts.length + two.texts.length === 2);
    expect([one.texts, two.texts]).toEqual([["x"], ["x"]]);
    await expect(consume(root, "news", "topic", "three")).rejects.toMatchObject({ condition: "amqp:not-found" });
  });

  it("gets back what a closed consumer had prefetched, and dead-letters what it cannot process", async () => {
    const root = await as("root", "root key");
    await sendTo(root, "returned", "x");
    const first = await consume(root, "returned", "queue");
    await until(() => first.texts.length === 1);
    first.receiver.close();
    await once(first.receiver, "receiver_close");
    const { messages, deliveries } = await consume(root, "returned", "queue");
    for (const count of [0, 1]) {
      await until(() => messages.length > count);
      expect(messages[count]?.delivery_count ?? 0).toBe(count);
      deliveries[count]?.modified({ delivery_failed: true, undeliverable_here: true });
    }
    const dead = await consume(root, "returned/$DeadLetterQueue", "queue");
    await until(() => dead.texts.length === 1);
  });

  it("commits and rolls back", async () => {
    await sendTo(await as("root", "root key"), "from", "x");
    const client = await Transactor.connect(port, undefined, { user: "root", password: "root key" });
    const [from, to] = [await client.receiver("from", 1), await client.sender("to")];
    for (const [text, fails] of [
      ["undone", true],
      ["done", false],
    ] as const) {
      const [taken, id] = [await client.take(from), await client.declare()];
      client.accept(taken, id);
      await client.send(to, text, id);
      expect((await client.discharge(id, fails)).type).toBe("accepted");
    }
    expect((await client.take(await client.receiver("to", 1))).text).toBe("done");
    client.destroy();
  });

  it("has the namespace of its name", async () => {
    await sendTo(await as("run-1", "any key"), "spaced", "first");
    const other = await as("run-2", "any key");
    await sendTo(other, "spaced", "second");
    const { texts } = await consume(other, "spaced", "queue");
    await until(() => texts.length > 0);
    expect(texts).toEqual(["second"]);
  });

  it("may be that of one entity, until it is removed", async () => {
    const administration = new ServiceBusAdministrationClient(connectionString(port, "root key", "root"));
    const rule = { claimType: "SharedAccessKey", keyName: "own", primaryKey: "first key", secondaryKey: "second key" };
    const queue = await administration.createQueue("own", {
      authorizationRules: [{ ...rule, accessRights: ["Send"] }],
    });
    const own = await as("own", "second key");
    const sender = await openSender(own, "own");
    await expect(openSender(own, "plain")).rejects.toMatchObject(UNAUTHORIZED);
    const closed = once(sender, "sender_close");
    const authorizationRules = [{ ...rule, secondaryKey: "third key", accessRights: ["Send" as const] }];
    await administration.updateQueue({ ...queue, authorizationRules });
    await closed;
    expect(sender.error).toMatchObject(UNAUTHORIZED);
  });
});
