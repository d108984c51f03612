// A small shop for the screenshots: two waves of orders, then steady traffic, and faults on request.
import { setTimeout as sleep } from "node:timers/promises";
import { type Channel, connect } from "amqplib";

const TICK_MS = 250;
/** After the waves, the counts stay constant, so that the page's totals agree with the last samples of its charts. */
const WAVE_TICKS = 360;

/**
 * Runs until the signal aborts. The gateway needs the RabbitMQ profile.
 * While `hasFaults` returns true, some orders are rejected, expire or have a misspelled key.
 */
export async function runShop(url: string, signal: AbortSignal, hasFaults: () => boolean): Promise<void> {
  const open = async (name: string): Promise<Channel> => {
    const connection = await connect(url, { clientProperties: { connection_name: name } });
    return await connection.on("error", () => undefined).createChannel();
  };
  const [checkout, billing, warehouse] = [await open("checkout"), await open("billing"), await open("warehouse")];
  await checkout.assertExchange("orders", "topic");
  await checkout.assertQueue("invoices.failed");
  await checkout.assertQueue("invoices", { deadLetterExchange: "", deadLetterRoutingKey: "invoices.failed" });
  await checkout.assertQueue("shipping", { arguments: { "x-queue-type": "quorum" } });
  await checkout.assertQueue("notifications", { messageTtl: 5_000 });
  await checkout.bindQueue("invoices", "orders", "order.paid");
  await checkout.bindQueue("shipping", "orders", "order.*");
  await checkout.bindQueue("notifications", "orders", "order.cancelled");

  const work = async (channel: Channel, queue: string, workMs: number): Promise<void> => {
    await channel.prefetch(13);
    await channel.consume(queue, (message) => {
      setTimeout(() => {
        if (message === null || signal.aborted) return;
        if (queue === "invoices" && message.content.includes("null")) channel.reject(message, false);
        else channel.ack(message);
      }, workMs);
    });
  };
  await work(billing, "invoices", 2 * TICK_MS);
  await work(warehouse, "shipping", 50);

  let order = 1_000;
  const publish = (key: string): void => {
    const body = { order: ++order, currency: "EUR", total: hasFaults() && order % 3 === 0 ? null : 20 + (order % 70) };
    const properties = { messageId: `order-${order}`, contentType: "application/json" };
    checkout.publish("orders", key, Buffer.from(JSON.stringify(body)), properties);
  };
  for (let tick = 0; !signal.aborted; tick++) {
    const orders = tick < WAVE_TICKS ? 5 + 4 * Math.sin(tick / 30) : 4;
    for (let left = orders; left > 0; left--) publish("order.paid");
    if (hasFaults() && tick % 6 === 0) publish("order.cancelled");
    if (hasFaults() && tick % 4 === 0) publish("orders.paid");
    await sleep(TICK_MS);
  }
}
