// A broker inside one's own process: RabbitMQ clients connect to it, and NATS keeps what they send.
import { openBroker } from "@amqp/broker";
import { connect } from "@nats-io/transport-node";

const servers = process.env.NATS_URL ?? "nats://127.0.0.1:4222";
const log = { debug: () => undefined, info: () => undefined, warn: console.warn, error: console.error };
const [publishing, delivering] = [
  await connect({ servers, maxReconnectAttempts: -1 }),
  await connect({ servers, maxReconnectAttempts: -1 }),
];

const broker = await openBroker({ publishing, delivering, log });
const { port } = await broker.listen({ host: "127.0.0.1", port: Number(process.env.PORT ?? 5672) });
console.log(`amqp://127.0.0.1:${port}`);

// NATS has lost the broker's data. A supervisor starts the program again.
void broker.lost.then((error) => {
  console.error(error.message);
  process.exit(1);
});
process.once("SIGTERM", async () => {
  await broker.close();
  await Promise.all([publishing.close(), delivering.close()]);
});
