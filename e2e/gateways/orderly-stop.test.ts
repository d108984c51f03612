// Gateways that are stopped one at a time, as in an upgrade: nothing that the others log asks for attention, and
// nothing comes again that clients have done before they are disconnected.
import { type Channel, connect } from "amqplib";
import { create_container } from "rhea";
import { afterAll, expect, it } from "vitest";
import { WebSocket } from "ws";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { connectTo, openReceiver } from "../harness/rhea/links.ts";
import { entityFile } from "../harness/servicebus/entity-file.ts";
import { AmqpSocket } from "../harness/socket.ts";

afterAll(releaseAll);

it("a gateway that is stopped is worth no warning to the one that leads", async () => {
  const leader = await bootGateway({ args: ["--vhosts", "acme"] });
  const other = await bootGateway({ args: ["--vhosts", "acme"], env: { NATS_URL: leader.natsUrl } });
  await other.stop();
  // One for each virtual host.
  const gone = () => leader.lines.filter(({ msg }) => msg.startsWith("a gateway is gone"));
  await expect.poll(() => gone().length).toBe(2);
  const complaints = leader.lines.filter(({ level }) => level === "warn" || level === "error");
  expect(complaints.filter(({ msg }) => !/^nats-server .* Upgrade to/.test(msg))).toEqual([]);
});

/** Two gateways, and a queue with the messages "0" to "3". */
async function pair(): Promise<{ stopped: BootedGateway; channel: Channel; rest: () => Promise<string[]> }> {
  const env = { NATS_URL: (await startNats()).url, AMQP_WEBSOCKET: "1" };
  const [stopped, other] = [await bootGateway({ env }), await bootGateway({ env })];
  const channel = await (await connect(other.url)).createConfirmChannel();
  await channel.assertQueue("work");
  for (let n = 0; n < 4; n++) channel.sendToQueue("work", Buffer.from(`${n}`));
  await channel.waitForConfirms();
  const rest = async (): Promise<string[]> => {
    const texts: string[] = [];
    for (;;) {
      const message = await channel.get("work", { noAck: true });
      if (message === false) return texts;
      texts.push(message.content.toString());
    }
  };
  return { stopped, channel, rest };
}

it("what a client acknowledges until it answers the close is done", async () => {
  const { stopped, rest } = await pair();
  const socket = await AmqpSocket.open({ host: "127.0.0.1", port: stopped.port });
  await socket.channel();
  socket.send(1, "basic.qos", { prefetchCount: 3 });
  await socket.expect("basic.qos-ok");
  socket.send(1, "basic.consume", { queue: "work", consumerTag: "t" });
  await socket.expect("basic.consume-ok");
  for (let n = 0; n < 3; n++) {
    await socket.expect("basic.deliver");
    await socket.expectContent();
  }
  const stopping = stopped.stop();
  socket.send(1, "basic.ack", { deliveryTag: 1n });
  // The last message is not delivered in its place.
  expect((await socket.expect("connection.close")).replyCode).toBe(320);
  socket.send(1, "basic.ack", { deliveryTag: 2n });
  socket.send(0, "connection.close-ok", {});
  await stopping;
  expect(await rest()).toEqual(["2", "3"]);
});

it.each(["TCP", "WebSocket"])(
  "what a client of AMQP 1.0 accepts before the close is done: over %s",
  async (transport) => {
    const { stopped, rest } = await pair();
    const dial = create_container().websocket_connect(WebSocket);
    const details = dial(`ws://127.0.0.1:${stopped.port}`, ["amqp"], {});
    const connection = await connectTo(stopped.port, transport === "TCP" ? {} : { connection_details: details });
    const receiving = { source: "/queues/work", autoaccept: false, credit_window: 0 };
    const { receiver, deliveries } = await openReceiver(connection, receiving);
    receiver.add_credit(3);
    await expect.poll(() => deliveries.length).toBe(3);
    const stopping = stopped.stop();
    deliveries[0]?.accept();
    deliveries[1]?.accept();
    await stopping;
    expect(await rest()).toEqual(["2", "3"]);
  },
);

it("what is stored for a publisher is confirmed, so that it does not send it again", async () => {
  const { stopped, channel: other } = await pair();
  const channel = await (await connect(stopped.url)).createConfirmChannel();
  let confirmed = 0;
  await new Promise((resolve) => {
    for (let n = 0; n < 5_000; n++) {
      channel.sendToQueue("work", Buffer.alloc(1_000), {}, (error) => {
        if (error === null) confirmed++;
        resolve(n);
      });
    }
  });
  await stopped.stop();
  expect((await other.checkQueue("work")).messageCount).toBe(4 + confirmed);
});

it("NATS that is away does not hold up a gateway that stops, whose clients are told", async () => {
  const nats = await startNats();
  const env = { NATS_URL: nats.url, AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "orders" }]) };
  const gateway = await bootGateway({ env });
  const connection = await connect(gateway.url);
  const closed = new Promise<unknown>((resolve) => connection.on("close", resolve));
  const channel = await connection.createChannel();
  const { queue } = await channel.assertQueue("", { exclusive: true });
  channel.sendToQueue(queue, Buffer.from("held"));
  await new Promise((resolve) => channel.consume(queue, resolve));
  await nats.kill();
  await expect.poll(() => gateway.lines.some(({ msg }) => msg.startsWith("JetStream is unavailable"))).toBe(true);
  await gateway.stop();
  expect(await closed).toMatchObject({ code: 320 });
  // What takes too long is cut off, and logged.
  expect(gateway.lines.filter(({ level }) => level === "error")).toEqual([]);
});
