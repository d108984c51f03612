// Distinct keys are limited by the memory of the embedded server.
import { once } from "node:events";
import { connect } from "amqplib";
import { expect, it, onTestFinished, vi } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";

it("status names the exchange, and publishers are blocked until the keys are consumed", async () => {
  const env = { AMQP_PROFILE: "rabbitmq", AMQP_VHOSTS: "shop", AMQP_QUEUE_TROUBLE_AFTER: "4" };
  const gateway = await bootGateway({ env, args: ["--management-port", "0"] });
  onTestFinished(() => gateway.stop());
  const http = new Http(managementUrl(gateway));
  const troubles = async () => JSON.stringify(await http.get("status"));
  const [publisher, consumer] = [await connect(`${gateway.url}/shop`), await connect(`${gateway.url}/shop`)];
  const [channel, reader] = [await publisher.createConfirmChannel(), await consumer.createChannel()];
  await channel.assertExchange("orders", "fanout");
  for (const queue of ["keys", "plain"]) await channel.assertQueue(queue);
  await channel.bindQueue("keys", "orders", "");
  // Room for 1,024 keys.
  const memory = vi.spyOn(process, "constrainedMemory").mockReturnValue(2 * 1024 * 1024);
  onTestFinished(() => memory.mockRestore());
  let [sent, refused, received] = [0, 0, 0];
  const send = () => channel.publish("orders", `order.${sent++}`, Buffer.from("m"), {}, (error) => error && refused++);
  while (sent < 800) send();
  for (let count = 0; count < 2_000; count++) channel.sendToQueue("plain", Buffer.from("m"));
  await channel.waitForConfirms();
  await expect
    .poll(troubles, { interval: 250 })
    .toContain("refused at 1024; most are from exchange orders in vhost shop");

  const sending = setInterval(send, 2);
  await once(publisher, "blocked").finally(() => clearInterval(sending));
  expect(sent).toBeGreaterThan(1_000);
  const unblocked = once(publisher, "unblocked");
  await reader.consume("keys", () => received++, { noAck: true });
  await Promise.all([unblocked, channel.waitForConfirms().catch(() => undefined)]);
  await expect.poll(() => received + refused).toBe(sent);
  await expect.poll(troubles, { interval: 250 }).not.toContain("distinct keys");
  expect(await reader.checkQueue("plain")).toMatchObject({ messageCount: 2_000 });
  await Promise.all([publisher.close(), consumer.close()]);
});
