// One trace runs from a NATS publisher through an amqplib worker and a NATS service to a NATS consumer. Start the gateway first:
//
//   npm start -- dev --nats-headers traceparent --definitions examples/mixed.json
import { randomBytes, randomUUID } from "node:crypto";
import { jetstream } from "@nats-io/jetstream";
import { connect as connectNats, headers } from "@nats-io/transport-node";
import { connect as connectAmqp } from "amqplib";

const { NATS_URL = "nats://127.0.0.1:4222", AMQP_URL = "amqp://127.0.0.1" } = process.env;
const REPLY_TO = "amq.rabbitmq.reply-to";

const report = (who, text, traceparent) => console.log(`${who}: ${text} (trace ${traceparent?.split("-")[1]})`);

/** A NATS service that knows nothing of AMQP. */
function servePrices(nats) {
  nats.subscribe("price.get", {
    callback: (_, request) => {
      report("NATS service", `price of ${request.string()}`, request.headers?.get("traceparent"));
      request.respond("12.50");
    },
  });
}

/** A RabbitMQ worker that knows nothing of NATS. It asks for each order's price, and publishes an invoice. */
async function bill(connection, billed) {
  const channel = await connection.createConfirmChannel();
  const waiting = new Map();
  await channel.consume(REPLY_TO, (answer) => waiting.get(answer.properties.correlationId)?.(answer), { noAck: true });
  await channel.consume("billing", async (order) => {
    const { traceparent } = order.properties.headers ?? {};
    report("amqplib worker", `order for ${order.content}`, traceparent);
    const correlationId = randomUUID();
    const price = await new Promise((resolve) => {
      waiting.set(correlationId, resolve);
      channel.sendToQueue("prices", order.content, { replyTo: REPLY_TO, correlationId, headers: { traceparent } });
    });
    waiting.delete(correlationId);
    const invoice = Buffer.from(`${order.content} for ${price.content}`);
    channel.publish("invoices", "", invoice, { persistent: true, headers: { traceparent } });
    await channel.waitForConfirms();
    channel.ack(order);
    billed();
  });
  return channel;
}

const [nats, amqp] = await Promise.all([connectNats({ servers: NATS_URL }), connectAmqp(AMQP_URL)]);
servePrices(nats);
const worker = Promise.withResolvers();
const workerChannel = await bill(amqp, worker.resolve);

const trace = headers();
trace.set("traceparent", `00-${randomBytes(16).toString("hex")}-${randomBytes(8).toString("hex")}-01`);
report("NATS publisher", "order for tea", trace.get("traceparent"));
await jetstream(nats).publish("amqp.orders.eu.paid", "tea", { headers: trace });

const ledger = await jetstream(nats).consumers.get("AMQP", "outlet+ledger");
for await (const invoice of await ledger.consume()) {
  report("NATS consumer", `invoice: ${invoice.string()}`, invoice.headers?.get("traceparent"));
  await invoice.ackAck();
  break;
}
await worker.promise;
// In amqplib, the close of a connection can overtake the last acknowledgement.
await workerChannel.close();
await Promise.all([nats.drain(), amqp.close()]);
