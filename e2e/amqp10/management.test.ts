// RabbitMQ 4's management over AMQP 1.0, as its own clients use it: a pair of links to /management, here of rhea's.

import { once } from "node:events";
import { types } from "rhea";
import { describe, expect, it } from "vitest";
import { exchangeName, openChannel, queueName, until } from "../harness/amqplib/session.ts";
import { hasProfile } from "../harness/gateways/reference.ts";
import { openManagement } from "../harness/rhea/management-links.ts";
import { connect10, openReceiver, openSender, send } from "../harness/rhea/session.ts";

let request: Awaited<ReturnType<typeof openManagement>>;

/**
 * rhea reads the two-byte booleans of the RabbitMQ profile as numbers, and RabbitMQ's JavaScript client expects those.
 */
const [YES, NO] = hasProfile() ? [1, 0] : [true, false];

describe("management", () => {
  it("declares a queue, binds it, and takes it all back", async () => {
    const connection = await connect10();
    request = await openManagement(connection);
    const [queue, exchange] = [queueName(), exchangeName()];
    const declared = { durable: true, arguments: { "x-queue-type": "quorum" } };
    expect(await request("PUT", `/queues/${queue}`, declared)).toMatchObject({
      status: 201,
      body: { name: queue, type: "quorum", durable: YES, exclusive: NO, auto_delete: NO, message_count: 0 },
    });
    expect((await request("PUT", `/queues/${queue}`, declared)).status).toBe(200);
    expect((await request("PUT", `/queues/${queue}`, { durable: true })).status).toBe(409);
    expect((await request("PUT", `/exchanges/${exchange}`, { type: "topic" })).status).toBe(204);
    const binding = { source: exchange, destination_queue: queue, binding_key: "a.*", arguments: {} };
    expect((await request("POST", "/bindings", binding)).status).toBe(204);

    const sender = await openSender(connection, `/exchanges/${exchange}/a.b`);
    expect(await send(sender, { body: "1" })).toBe("accepted");
    expect((await request("GET", `/queues/${queue}`)).body).toMatchObject({ message_count: 1, consumer_count: 0 });
    expect(await request("DELETE", `/queues/${queue}/messages`)).toEqual({ status: 200, body: { message_count: 1 } });

    const listed = await request("GET", `/bindings?src=${exchange}&dstq=${queue}&key=a.*`);
    expect(listed).toMatchObject({ status: 200, body: [{ source: exchange, binding_key: "a.*" }] });
    const [{ location }] = listed.body as [{ readonly location: string }];
    expect((await request("DELETE", location)).status).toBe(204);
    await until(async () => (await send(sender, { body: "2" })) === "released");
    expect((await request("DELETE", `/exchanges/${exchange}`)).status).toBe(204);
    expect(await request("DELETE", `/queues/${queue}`)).toEqual({ status: 200, body: { message_count: 0 } });
    expect((await request("GET", `/queues/${queue}`)).status).toBe(404);
  });

  it("shows a binding's arguments as they were sent, by which clients find it to take it back", async () => {
    request = await openManagement(await connect10());
    const [queue, exchange] = [queueName(), exchangeName()];
    await request("PUT", `/queues/${queue}`, {});
    await request("PUT", `/exchanges/${exchange}`, { type: "direct" });
    const args = { byte: types.wrap_ubyte(1), int: types.wrap_int(2), text: "t" };
    const binding = { source: exchange, destination_queue: queue, binding_key: "k", arguments: args };
    expect((await request("POST", "/bindings", binding)).status).toBe(204);
    const { body } = await request("GET", `/bindings?src=${exchange}&dstq=${queue}&key=k`);
    const [found] = body as [{ readonly location: string; readonly arguments: object }];
    expect(found.arguments).toEqual({ byte: 1, int: 2, text: "t" });
    expect((await request("DELETE", found.location)).status).toBe(204);
    expect((await request("GET", `/bindings?src=${exchange}&dstq=${queue}&key=k`)).body).toEqual([]);
  });

  it("keeps the name that a client generates, so that the client can bind it again after a reconnect", async () => {
    const connection = await connect10();
    request = await openManagement(connection);
    const name = `client.gen-${queueName()}`;
    expect(await request("PUT", `/queues/${name}`, { exclusive: true, auto_delete: true })).toMatchObject({
      status: 201,
      body: { name },
    });
    expect(
      (await request("POST", "/bindings", { source: "amq.direct", destination_queue: name, binding_key: name })).status,
    ).toBe(204);
    for (const address of [`/queues/${name}`, `/exchanges/amq.direct/${name}`])
      await send(await openSender(connection, address), { body: "1" });
    expect((await request("GET", `/queues/${name}`)).body).toMatchObject({ name, message_count: 2 });
    const { texts } = await openReceiver(connection, `/queues/${name}`);
    await expect.poll(() => texts).toEqual(["1", "1"]);
  });

  it("finds a generated queue that an earlier release stored with a dash", async () => {
    const connection = await connect10();
    request = await openManagement(connection);
    const made = `client.gen-${queueName()}`;
    const name = made.replace(".", "-");
    await request("PUT", `/queues/${name}`, { exclusive: true });
    expect(await send(await openSender(connection, `/queues/${made}`), { body: "1" })).toBe("accepted");
    expect((await request("GET", `/queues/${made}`)).body).toMatchObject({ name, message_count: 1 });
  });

  it("tells whether a direct reply-to address still has its receiver", async () => {
    const connection = await connect10();
    request = await openManagement(connection);
    const source = { dynamic: true, capabilities: ["rabbitmq:volatile-queue"] };
    const { receiver } = await openReceiver(connection, { source, snd_settle_mode: 1 });
    expect(await request("GET", receiver.source.address)).toMatchObject({ status: 200, body: { consumer_count: 1 } });
    receiver.close();
    await once(receiver, "receiver_close");
    expect((await request("GET", receiver.source.address)).status).toBe(404);
  });

  it("shares its queues with AMQP 0-9-1 clients in both directions", async () => {
    request = await openManagement(await connect10());
    const [channel, queue, other] = [await openChannel(), queueName(), queueName()];
    await request("PUT", `/queues/${queue}`, {});
    expect((await channel.checkQueue(queue)).messageCount).toBe(0);
    await channel.assertQueue(other, { durable: true });
    expect((await request("PUT", `/queues/${other}`, { durable: true })).status).toBe(200);
  });

  it.each([
    ["/queues/a.b", {}, 201],
    ["/queues/limited", { arguments: { "x-max-length": types.wrap_int(1) } }, 201],
    ["/exchanges/by-headers", { type: "headers" }, 204],
  ])("declares %s with %j only under the profile", async (path, body, status) => {
    request = await openManagement(await connect10());
    const refusal = { status: 400, body: expect.stringMatching(/\w+ \w+/) };
    expect(await request("PUT", path, body)).toMatchObject(hasProfile() ? { status } : refusal);
    await request("DELETE", path);
  });

  it.each([
    ["PUT", "/queues/q", { colour: "red" }, 400],
    ["PUT", "/queues/q", { durable: "yes" }, 400],
    ["PUT", "/exchanges/", { type: "direct" }, 403],
    ["POST", "/bindings", { source: "missing", destination_queue: "q", binding_key: "" }, 404],
    ["DELETE", "/bindings/nothing", null, 400],
    ["GET", "/queues/%zz", null, 400],
    ["GET", "/users", null, 404],
  ])("answers %s %s with %s by %i and a sentence", async (method, path, body, status) => {
    request = await openManagement(await connect10());
    const response = await request(method, path, body);
    expect(response.status).toBe(status);
    expect(response.body).toMatch(/\w+ \w+/);
  });
});
