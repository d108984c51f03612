// Somebody deletes the stream under a running gateway: its clients are told within seconds, the log names what
// happened, and the next start serves the same queues, empty.
import { afterAll, expect, it } from "vitest";
import { startGateway } from "../harness/gateways/gateway.ts";
import { openNats } from "../harness/nats/client.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { declare, getOne, openPublisher, publishAll } from "../harness/raw-load.ts";

afterAll(releaseAll);

it("ends the gateway, and its queues take messages again when it is started", async () => {
  const nats = await startNats();
  const env = { NATS_URL: nats.url };
  const gateway = await startGateway({ env });
  const publisher = await openPublisher(gateway);
  await publishAll(publisher, "nobody", ["so that the queue begins further on", "in the stream"]);
  await declare(publisher, "q");
  publisher.send(1, "exchange.declare", { exchange: "x", type: "fanout", durable: true });
  await publisher.expect("exchange.declare-ok");
  publisher.send(1, "queue.bind", { queue: "q", exchange: "x" });
  await publisher.expect("queue.bind-ok");
  await publishAll(publisher, "q", ["lost"]);

  const natsClient = await openNats(nats.url);
  await natsClient.manager.streams.delete("AMQP");
  publisher.publish(1, { routingKey: "q" }, "neither stored nor confirmed");
  await publisher.expect("connection.blocked");
  expect(await publisher.expect("connection.close")).toMatchObject({ replyCode: 320 });
  expect(await gateway.exited).toMatchObject({ code: 1 });
  expect(gateway.lines.map(({ msg }) => msg).join("\n")).toContain("the stream AMQP was deleted");

  const next = await startGateway({ env });
  const socket = await openPublisher(next);
  await publishAll(socket, "q", ["by its name"]);
  socket.publish(1, { exchange: "x", routingKey: "" }, "by its binding");
  await socket.expect("basic.ack");
  expect(await getOne(socket, "q")).toMatchObject({ text: "by its name", redelivered: false });
  expect(await getOne(socket, "q")).toMatchObject({ text: "by its binding", redelivered: false });
  await expect.poll(() => natsClient.messages()).toBe(0);
  await natsClient.close();
});
