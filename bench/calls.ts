// Prints the time of one call after another, between AMQP clients and across a shovel for calls, from alternating
// rounds.
//
//   node bench/calls.ts [ROUNDS]
import { connect as connectNats } from "@nats-io/transport-node";
import { connect } from "amqplib";
import { startGateway } from "../e2e/harness/gateways/gateway.ts";
import { Http, managementUrl } from "../e2e/harness/gateways/http.ts";
import { releaseAll } from "../e2e/harness/owned.ts";
import { until } from "../e2e/harness/patience.ts";
import { median } from "./row.ts";

const CALLS = 2_000;
const BODY = Buffer.alloc(1_024);
const REPLY_TO = "amq.rabbitmq.reply-to";
const SHOVELS = {
  worker: { "src-protocol": "nats", "src-subject": "worker", "dest-uri": "amqp://", "dest-queue": "rpc" },
  service: { "src-uri": "amqp://", "src-queue": "to-service", "dest-protocol": "nats", "dest-subject": "service" },
};

async function microsecondsOf(call: () => Promise<unknown>): Promise<number> {
  const start = performance.now();
  for (let n = 0; n < CALLS; n++) await call();
  return (1000 * (performance.now() - start)) / CALLS;
}

try {
  const gateway = await startGateway({ args: ["--profile=rabbitmq", "--management-port=0"] });
  const http = new Http(managementUrl(gateway));
  for (const [name, value] of Object.entries(SHOVELS)) {
    await http.ask("PUT", `parameters/shovel/%2F/${name}`, { value });
    await until(async () => (await http.get(`shovels/vhost/%2F/${name}`)).state === "running");
  }
  const open = () => connect(gateway.url, { noDelay: true });
  const connections = [await open(), await open()] as const;
  const [worker, client] = [await connections[0].createChannel(), await connections[1].createChannel()];
  await worker.consume("rpc", (request) => {
    if (request === null) return;
    worker.sendToQueue(request.properties.replyTo, request.content, {
      correlationId: request.properties.correlationId,
    });
    worker.ack(request);
  });
  let answered = (): void => undefined;
  await client.consume(REPLY_TO, () => answered(), { noAck: true });
  const callQueue = (queue: string) =>
    new Promise<void>((resolve) => {
      answered = resolve;
      client.sendToQueue(queue, BODY, { replyTo: REPLY_TO, correlationId: "1" });
    });
  const [service, nats] = [
    await connectNats({ servers: gateway.natsUrl }),
    await connectNats({ servers: gateway.natsUrl, noAsyncTraces: true }),
  ];
  service.subscribe("service", { callback: (_, request) => void request.respond(request.data) });
  await service.flush();

  const rows = [
    { name: "an AMQP client calls an AMQP worker", call: () => callQueue("rpc") },
    { name: "a NATS client calls an AMQP worker", call: () => nats.request("worker", BODY, { timeout: 30_000 }) },
    { name: "an AMQP client calls a NATS service", call: () => callQueue("to-service") },
  ].map((row) => ({ ...row, times: [] as number[] }));
  // The first round only warms them up.
  for (let round = 0; round <= Number(process.argv[2] ?? 5); round++)
    for (const { call, times } of rows) times.push(await microsecondsOf(call));
  const medians = rows.map(({ times }) => median(times.slice(1)));
  console.log("| call | µs | ratio |\n|---|--:|--:|");
  for (const [index, time] of medians.entries())
    console.log(`| ${rows[index]?.name} | ${Math.round(time)} | ${(time / (medians[0] ?? time)).toFixed(2)} |`);
  await Promise.all([...connections, service, nats].map((connection) => connection.close()));
} finally {
  await releaseAll();
}
