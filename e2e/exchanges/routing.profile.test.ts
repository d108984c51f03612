// Routed bindings over each protocol. Clients declare on one gateway and publish on the other.
import { once } from "node:events";
import type { ConfirmChannel } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openSender, send } from "../harness/rhea/links.ts";
import { openManagement } from "../harness/rhea/management-links.ts";
import { Transactor } from "../harness/transactor.ts";
import { visit } from "../management/visitor.ts";

const { gateway, open, connect, http } = twoGateways(bootGateway);

async function bound(channel: ConfirmChannel, queue: string, exchange: string, key = "", args = {}): Promise<void> {
  await channel.assertQueue(queue);
  await channel.bindQueue(queue, exchange, key, args);
}

it("delivers once and in order through a diamond with a cycle, with the first exchange's name", async () => {
  const [admin, channel] = [await open(), await open(1)];
  expect((await connect()).connection.serverProperties.capabilities).toHaveProperty("exchange_exchange_bindings", true);
  await admin.assertExchange("Ns:Top", "topic");
  await bound(admin, "diamond", "Ns:Top", "plain.#");
  for (const side of ["left", "right"]) {
    await admin.assertExchange(side, "fanout", { internal: true });
    await admin.bindExchange(side, "Ns:Top", "#.routed");
    await admin.bindExchange("Ns:Top", side, "");
    await admin.bindQueue("diamond", side, "");
  }
  const keys = Array.from(
    { length: 30 },
    (_, n) => [`plain.${n}`, `${n}.routed`, `plain.${n}.routed`][n % 3] as string,
  );
  for (const key of ["routed", "none", ...keys]) channel.publish("Ns:Top", key, Buffer.from(key));
  channel.publish("Ns:Top", "none", Buffer.from("cc"), { CC: ["a.routed", "plain"], mandatory: true });
  await channel.waitForConfirms();
  expect(await admin.get("diamond", { noAck: true })).toMatchObject({
    fields: { exchange: "Ns:Top", routingKey: "routed" },
  });
  expect(await drain(admin, "diamond")).toEqual([...keys, "cc"]);

  await admin.unbindExchange("left", "Ns:Top", "#.routed");
  await admin.deleteExchange("right");
  await admin.assertExchange("right", "fanout");
  await admin.bindQueue("diamond", "right", "");
  await publish(channel, "Ns:Top", "routed", "unbound");
  expect(await drain(admin, "diamond")).toEqual([]);
});

it("routes by # anywhere, keeps queued messages after an unbind, and forgets the bindings of a deleted queue", async () => {
  const [admin, channel] = [await open(), await open(1)];
  for (const queue of ["unbound", "deleted"]) await bound(admin, queue, "amq.topic", "a.#.z");
  for (const key of ["a.z", "a.b", "a.b.c.z"]) await publish(channel, "amq.topic", key, key);
  await admin.unbindQueue("unbound", "amq.topic", "a.#.z");
  await admin.deleteQueue("deleted");
  await admin.assertQueue("deleted");
  await publish(channel, "amq.topic", "a.z", "late");
  expect([await drain(admin, "unbound"), await drain(admin, "deleted")]).toEqual([["a.z", "a.b.c.z"], []]);
});

it("routes by headers over AMQP 0-9-1, AMQP 1.0 and HTTP, and reports what matches nothing", async () => {
  const [admin, channel] = [await open(), await open(1)];
  await bound(admin, "pdf", "amq.match", "", { format: "pdf", pages: 2 });
  const sender = await openSender(await connectTo(gateway(1).port), "/exchanges/amq.match");
  const returned = once(channel, "return");
  for (const pages of [3, 2, 1]) {
    const headers = { format: "pdf", pages };
    channel.publish("amq.match", "", Buffer.from("0-9-1"), { headers, mandatory: true });
    await channel.waitForConfirms();
    expect(await send(sender, { body: "1.0", application_properties: headers })).toBe(
      pages === 2 ? "accepted" : "released",
    );
    const message = { routing_key: "", payload: "HTTP", properties: { headers } };
    expect((await http().ask("POST", "exchanges/%2F/amq.match/publish", message)).body).toEqual({
      routed: pages === 2,
    });
  }
  expect(await returned).toMatchObject([{ properties: { headers: { pages: 3 } } }]);
  expect(await drain(admin, "pdf")).toEqual(["0-9-1", expect.stringContaining("1.0"), "HTTP"]);
});

it.each([
  ["key", "x-consistent-hash", {}],
  ["header", "x-consistent-hash", { "hash-header": "user" }],
  ["id", "x-consistent-hash", { "hash-property": "message_id" }],
  ["modulus", "x-modulus-hash", {}],
])("both gateways hash a value to the same queue: %s", async (name, type, args) => {
  const admin = await open();
  await admin.assertExchange(name, type, { arguments: args });
  for (const shard of [0, 1]) await bound(admin, `${name}-${shard}`, name, "1");
  for (const channel of [admin, await open(1)]) {
    for (const value of "abcdefghijklmnop") {
      const options = { header: { headers: { user: value } }, id: { messageId: value } }[name];
      channel.publish(name, options === undefined ? value : "same", Buffer.from(value), options);
    }
    await channel.waitForConfirms();
  }
  const shards = [(await drain(admin, `${name}-0`)).join(""), (await drain(admin, `${name}-1`)).join("")];
  for (const shard of shards) expect(shard).toMatch(/^(.+)\1$/);
  expect(shards.join("")).toHaveLength(32);
});

it("refuses invalid bindings and hash arguments", async () => {
  await (await open()).assertExchange("ring", "x-consistent-hash");
  await expect(bound(await open(), "bad", "ring", "0")).rejects.toThrow(/406.*must be an integer/);
  await expect(bound(await open(), "bad", "amq.headers", "", { "x-match": "some" })).rejects.toThrow(/406.*x-match/);
  await expect((await open()).bindExchange("absent", "ring", "1")).rejects.toThrow(/404.*absent/);
  await expect((await open()).bindExchange("", "ring", "1")).rejects.toThrow(/403/);
  await expect(
    (await open()).assertExchange("bad", "x-consistent-hash", { arguments: { "hash-property": "type" } }),
  ).rejects.toThrow(/406.*hash-property/);
});

it("deletes a chain of auto-delete exchanges with its queue, and a cycle with one of its exchanges", async () => {
  const admin = await open(1);
  const names = ["auto-0", "auto-1", "auto-2", "auto-3"];
  for (const name of names) await admin.assertExchange(name, "headers", { autoDelete: true });
  for (const [to, from] of [
    [1, 0],
    [2, 3],
    [3, 2],
  ])
    await admin.bindExchange(`auto-${to}`, `auto-${from}`, "");
  await bound(admin, "auto", "auto-1");
  await expect((await open()).deleteExchange("auto-0", { ifUnused: true })).rejects.toThrow(/406/);
  await admin.deleteQueue("auto");
  await admin.deleteExchange("auto-2");
  for (const name of names) await expect((await open()).checkExchange(name)).rejects.toThrow(/404/);
});

it("walks dead letters through bindings and alternates, but not back into their queue", async () => {
  const admin = await open(1);
  await admin.assertExchange("dlx", "fanout");
  await admin.assertExchange("middle", "direct", { alternateExchange: "amq.headers" });
  await admin.bindExchange("middle", "dlx", "");
  await admin.assertQueue("expiring", { messageTtl: 1, deadLetterExchange: "dlx" });
  const args = { "x-match": "all-with-x", "x-first-death-reason": "expired" };
  await admin.bindQueue("expiring", "amq.headers", "", args);
  await bound(admin, "expired", "amq.headers", "", args);
  await publish(admin, "", "expiring", "m");
  expect(await until(() => admin.get("expired"))).toMatchObject({ fields: { exchange: "dlx" } });
  await publish(admin, "", "expiring", "next");
  expect(`${(await until(() => admin.get("expired"))).content}`).toBe("next");
});

it("binds exchanges over AMQP 1.0, and commits all copies of a transaction or none", async () => {
  const admin = await open();
  const request = await openManagement(await connectTo(gateway(1).port));
  for (const name of ["in", "out"]) await request("PUT", `/exchanges/${name}`, { type: "fanout" });
  for (let number = 0; number < 25; number++) await bound(admin, `out-${number}`, "out");
  const binding = { source: "in", destination_exchange: "out", binding_key: "k" };
  expect((await request("POST", "/bindings", binding)).status).toBe(204);
  const client = await Transactor.connect(gateway(1).port);
  onTestFinished(() => client.destroy());
  const sender = await client.sender("/exchanges/in");
  const commit = async (count: number) => {
    const transaction = await client.declare();
    await Promise.all(Array.from({ length: count }, (_, n) => client.send(sender, `${n}`, transaction)));
    return await client.discharge(transaction);
  };
  // A batch holds 20,000 copies.
  expect(await commit(801)).toMatchObject({
    type: "rejected",
    error: { description: expect.stringContaining("copies") },
  });
  expect(await commit(2)).toEqual({ type: "accepted" });
  for (const queue of ["out-0", "out-4"]) expect(await drain(admin, queue)).toEqual(["0", "1"]);
  const location = "/bindings/src=in;dste=out;key=k;args=";
  expect((await request("GET", "/bindings?src=in&dste=out&key=k")).body).toMatchObject([{ ...binding, location }]);
  await request("DELETE", location);
  expect((await request("GET", "/bindings?src=in&dste=out&key=k")).body).toEqual([]);
});

it("binds exchanges over HTTP, restores them from exported definitions, and routes for a visitor", async () => {
  const [admin, api] = [await open(), http()];
  await api.ask("PUT", "exchanges/%2F/web", { type: "headers" });
  await bound(admin, "web", "amq.topic", "#.web");
  const made = await api.ask("POST", "bindings/%2F/e/web/e/amq.topic", { arguments: { z: 1, a: "b" } });
  const path = `bindings/%2F/e/web/e/${made.headers.get("location")}`;
  const listed = { source: "web", destination: "amq.topic", destination_type: "exchange" };
  expect(await api.get(path)).toMatchObject(listed);
  for (const list of ["web/bindings/source", "amq.topic/bindings/destination"])
    expect(await api.get(`exchanges/%2F/${list}`)).toMatchObject([listed]);
  const definitions = await api.get("definitions");
  expect((await api.ask("DELETE", path)).status).toBe(204);
  expect((await api.ask("GET", path)).status).toBe(404);
  await admin.deleteExchange("web");
  await admin.deleteQueue("web");
  expect((await api.ask("POST", "definitions", definitions)).status).toBeLessThan(300);

  const visitor = await visit(gateway(0).natsUrl);
  onTestFinished(() => visitor.close());
  await visitor.management.publish({
    exchange: "web",
    routingKey: "a.web",
    properties: { headers: { z: 1, a: "b" } },
    body: Buffer.from("m"),
  });
  expect(await drain(admin, "web")).toEqual(["m"]);
});
