// A front end of one's own: queues over HTTP, the same ones that AMQP clients use. POST /queue publishes, GET /queue takes.
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { isRefusal, openBroker } from "@amqp/broker";
import { connect } from "@nats-io/transport-node";

const servers = process.env.NATS_URL ?? "nats://127.0.0.1:4222";
const log = { debug: () => undefined, info: () => undefined, warn: console.warn, error: console.error };
const [publishing, delivering] = [
  await connect({ servers, maxReconnectAttempts: -1 }),
  await connect({ servers, maxReconnectAttempts: -1 }),
];
const broker = await openBroker({ publishing, delivering, log });
const management = await broker.manage("/");

const server = createServer(async (request, response) => {
  const queue = decodeURIComponent(request.url.slice(1));
  const answer = (code, body) => response.writeHead(code).end(body);
  if (request.method === "POST") {
    const declared = await management.declareQueue(queue, {});
    if (isRefusal(declared)) return answer(400, declared.text);
    const stored = await management.publish({ routingKey: queue, body: await buffer(request) });
    return isRefusal(stored) ? answer(503, stored.text) : answer(201);
  }
  const taken = await management.get(queue, 1, "acknowledge");
  if (isRefusal(taken)) return answer(404, taken.text);
  return taken.length === 0 ? answer(204) : answer(200, taken[0].body);
});
server.listen(Number(process.env.PORT ?? 8080), "127.0.0.1", () => {
  console.log(`http://127.0.0.1:${server.address().port}`);
});

process.once("SIGTERM", async () => {
  server.close();
  await management.close();
  await broker.close();
  await Promise.all([publishing.close(), delivering.close()]);
});
