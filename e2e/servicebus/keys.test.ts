// Who may do what: shared access keys, their rights, and the emulator's well-known one.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { connect, connectionString, entityFile, startNamespace } from "../harness/servicebus/namespace.ts";

const KEYS = {
  sender: { key: "c2VuZGVy", rights: ["Send"] },
  listener: { key: "bGlzdGVuZXI=", rights: ["Listen"] },
};

let port = 0;

beforeAll(async () => {
  const file = join(temporaryFolder("amqp-keys"), "keys.json");
  writeFileSync(file, JSON.stringify(KEYS));
  ({ port } = await startNamespace([{ Name: "orders" }], { env: { AMQP_SERVICEBUS_KEYS: file } }));
});

describe("a key", () => {
  it("gives its clients exactly its rights", async () => {
    const sending = connect(connectionString(port, KEYS.sender.key, "sender"));
    await sending.createSender("orders").sendMessages({ body: "x" });
    const refused = sending.createReceiver("orders").receiveMessages(1, { maxWaitTimeInMs: 1_000 });
    await expect(refused).rejects.toMatchObject({ code: "UnauthorizedAccess" });
    const listening = connect(connectionString(port, KEYS.listener.key, "listener"));
    const [message] = await listening.createReceiver("orders").receiveMessages(1);
    expect(message?.body).toBe("x");
    const sent = listening.createSender("orders").sendMessages({ body: "y" });
    await expect(sent).rejects.toMatchObject({ code: "UnauthorizedAccess" });
  });

  it.each([
    ["that is not configured", "SAS_KEY_VALUE", "RootManageSharedAccessKey"],
    ["with another text", "b3RoZXI=", "sender"],
  ])("%s admits no client", async (_, key, name) => {
    const sent = connect(connectionString(port, key, name))
      .createSender("orders")
      .sendMessages({ body: "x" });
    await expect(sent).rejects.toMatchObject({ code: "UnauthorizedAccess" });
  });
});

it("a client learns that the entity, or Service Bus itself, is missing", async () => {
  const send = (to: number, key?: string, name?: string): Promise<void> =>
    connect(connectionString(to, key, name))
      .createSender("nosuch")
      .sendMessages({ body: "x" });
  await expect(send(port, KEYS.sender.key, "sender")).rejects.toMatchObject({ code: "MessagingEntityNotFound" });
  const { port: other } = await bootGateway();
  await expect(send(other)).rejects.toThrow("Azure Service Bus is off: set AMQP_SERVICEBUS_CONFIG");
});

describe("a gateway does not start", () => {
  it("with an invalid entity in the file", async () => {
    const file = entityFile([{ Name: "orders", Properties: { AutoDeleteOnIdle: "PT1M" } }]);
    const line = await refusalToBoot({ env: { AMQP_SERVICEBUS_CONFIG: file } });
    expect(line).toContain("orders: AutoDeleteOnIdle must be at least PT5M");
  });
});
