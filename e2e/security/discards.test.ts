// The list of discards shows nothing that another route refuses, and stays cheap for a restricted user.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Script } from "node:vm";
import type { ConfirmChannel } from "amqplib";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";

const FULL = { maxLength: 0, overflow: "reject-publish" };
const args = ["--management-port", "0"];

afterAll(releaseAll);

async function open({ port }: BootedGateway, vhost = "/"): Promise<ConfirmChannel> {
  return await channelOf(await login(port, { user: "admin", password: "secret", vhost }));
}

function publish(channel: ConfirmChannel, exchange: string, key: string): Promise<unknown> {
  return new Promise((resolve) => channel.publish(exchange, key, Buffer.from("m"), { messageId: key }, resolve));
}

async function addUser(admin: Http, name: string, rights: object): Promise<Http> {
  await admin.ask("PUT", `users/${name}`, { password: "secret", tags: "management" });
  await admin.ask("PUT", `permissions/%2F/${name}`, { configure: "", write: "", read: "", ...rights });
  return new Http(admin.url, `${name}:secret`);
}

describe("with the RabbitMQ profile and two gateways", () => {
  let gateway: BootedGateway;
  let admin: Http;
  let reader: Http;

  beforeAll(async () => {
    const env = { NATS_URL: (await startNats()).url, AMQP_PROFILE: "rabbitmq", AMQP_USER: "admin:secret" };
    gateway = await bootGateway({ env });
    admin = new Http(managementUrl(await bootGateway({ env, args })), "admin:secret");
    reader = await addUser(admin, "reader", { read: ".*" });
  });

  it("names a publisher only to users who see its connection", async () => {
    await publish(await open(gateway), "amq.direct", "stray");
    expect(await admin.get("discards?search=stray")).toMatchObject([{ publisher: { user: "admin" } }]);
    const [entry] = await reader.get("discards?search=stray");
    expect([entry.routing_key, entry.publisher]).toEqual(["stray", undefined]);
  });

  it("shows the messages of an exclusive queue only to administrators, also after its deletion", async () => {
    const channel = await open(gateway);
    await channel.assertQueue("private", { ...FULL, exclusive: true });
    await publish(channel, "", "private");
    expect(await reader.get("discards?queue=private")).toEqual([]);
    await channel.deleteQueue("private");
    expect(await admin.get("discards?search=priv")).toMatchObject([{ reason: "queue_full" }]);
    expect(await reader.get("discards?search=priv")).toEqual([]);
  });

  it("forgets the discards of a deleted virtual host", async () => {
    const create = async (): Promise<void> => {
      await admin.ask("PUT", "vhosts/tenant", {});
      await admin.ask("PUT", "permissions/tenant/admin", { configure: ".*", write: ".*", read: ".*" });
    };
    await create();
    await publish(await open(gateway, "tenant"), "amq.direct", "former");
    expect(await admin.get("discards/tenant")).toHaveLength(1);
    await admin.ask("DELETE", "vhosts/tenant");
    await create();
    expect(await admin.get("discards/tenant")).toEqual([]);
  });

  it("matches many keys against a topic permission within one time limit", async () => {
    await admin.ask("PUT", "topic-permissions/%2F/reader", {
      exchange: "amq.topic",
      write: "",
      read: "^eu(\\.\\w+)*$",
    });
    const channel = await open(gateway);
    await publish(channel, "amq.topic", "eu.order");
    await Promise.all(Array.from({ length: 500 }, (_, index) => publish(channel, "amq.topic", `us.order.${index}`)));
    const timeLimits = vi.spyOn(Script.prototype, "runInContext");
    onTestFinished(() => timeLimits.mockRestore());
    expect(await reader.get("discards?exchange=amq.topic")).toMatchObject([{ routing_key: "eu.order" }]);
    expect(timeLimits.mock.calls.length).toBeLessThan(20);
  });
});

it("the default profile asks for the right to read an exchange", async () => {
  const gateway = await bootGateway({ env: { AMQP_USER: "admin:secret" }, args });
  const admin = new Http(managementUrl(gateway), "admin:secret");
  const channel = await open(gateway);
  await channel.assertExchange("events", "direct");
  await publish(channel, "events", "stray");
  for (const [right, count] of Object.entries({ read: 1, configure: 0 })) {
    const user = await addUser(admin, right, { [right]: "^events$" });
    expect(await user.get("discards"), right).toHaveLength(count);
  }
});

it("a NATS login's list causes no permission violation", async () => {
  const allow = JSON.stringify(["$SYS.REQ.USER.INFO", "$JS.API.CONSUMER.MSG.NEXT.*.own", "$JS.ACK.*.own.>"]);
  const users = `{user: admin, password: secret}, {user: reader, password: secret, permissions: {publish: ${allow}}}`;
  const { url } = await startNats({ conf: `accounts { APP { jetstream: enabled, users: [${users}] } }` });
  const accounts = join(temporaryFolder("accounts"), "accounts.json");
  writeFileSync(accounts, JSON.stringify({ APP: { user: "admin", password: "secret" } }));
  const gateway = await bootGateway({ env: { NATS_URL: url, AMQP_NATS_ACCOUNTS: accounts, AMQP_AUTH: "nats" }, args });
  const channel = await open(gateway);
  for (const queue of ["own", "foreign"]) {
    await channel.assertQueue(queue);
    await publish(channel, "", queue);
    await channel.purgeQueue(queue);
  }
  for (const exchange of ["", "amq.direct"]) await publish(channel, exchange, "stray");
  expect(await new Http(managementUrl(gateway), "reader:secret").get("discards")).toMatchObject([{ name: "own" }]);
  expect(gateway.lines.filter((line) => /violation/i.test(JSON.stringify(line))).length).toBe(0);
  expect(await new Http(managementUrl(gateway), "admin:secret").get("discards")).toHaveLength(4);
});
