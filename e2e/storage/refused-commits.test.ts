// A transaction whose message is not stored fails, and its acknowledgement does not apply.
import { beforeAll, describe, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { addressOf, getOne } from "../harness/raw-load.ts";
import { burst, channelOn } from "../harness/sites/site.ts";
import { AmqpSocket } from "../harness/socket.ts";
import { Transactor } from "../harness/transactor.ts";

const BODY = "x".repeat(64 * 1024);

describe.each([
  ["the storage", {}],
  ["the queue", { "x-max-length": 1, "x-overflow": "reject-publish" }],
])("if %s is full", (_, limits) => {
  let gateway: BootedGateway;
  beforeAll(async () => {
    gateway = await bootGateway({ env: { AMQP_PROFILE: "rabbitmq", AMQP_STREAM_MAX_BYTES: `${4 * 1024 * 1024}` } });
    return () => gateway.stop();
  });

  it("a commit fails in both protocols, and returns the acknowledged message", async () => {
    const channel = await channelOn(gateway);
    await channel.assertQueue("from");
    await channel.assertQueue("to", { arguments: limits });
    await burst(channel, "from", 2, 1);

    const socket = await AmqpSocket.open(addressOf(gateway));
    await socket.channel(1);
    socket.send(1, "tx.select", {});
    await socket.expect("tx.select-ok");
    socket.send(1, "basic.ack", { deliveryTag: (await getOne(socket, "from", false))?.tag ?? 0n });

    const client = await Transactor.connect(gateway.port);
    const id = await client.declare();
    client.accept(await client.take(await client.receiver("/queues/from", 1)), id);
    await client.send(await client.sender("/queues/to"), BODY, id);

    for (let sent = 0; sent < 100; sent++) socket.publish(1, { routingKey: "to" }, BODY);
    socket.send(1, "tx.commit", {});
    let answer = await socket.next();
    while (answer.kind === "method" && answer.method.name.endsWith("blocked")) answer = await socket.next();
    expect(answer).toMatchObject({
      method: { name: "channel.close", fields: { replyCode: 406, replyText: expect.stringContaining("partial tx") } },
    });

    expect(await client.discharge(id)).toMatchObject({ type: "rejected" });
    client.destroy();
    await expect.poll(async () => (await channel.checkQueue("from")).messageCount).toBe(2);
  });
});
