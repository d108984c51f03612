// Prints the rates of shovels for events in both directions, beside an ordinary shovel's, from alternating rounds.
// A window bounds the messages on their way, because a shovel from NATS drops those that it cannot hold.
//
//   node bench/events.ts [MESSAGES] [ROUNDS]
import { connect as connectNats } from "@nats-io/transport-node";
import { connect } from "amqplib";
import { startGateway } from "../e2e/harness/gateways/gateway.ts";
import { Http, managementUrl } from "../e2e/harness/gateways/http.ts";
import { releaseAll } from "../e2e/harness/owned.ts";
import { until } from "../e2e/harness/patience.ts";
import { median } from "./row.ts";

const MESSAGES = Number(process.argv[2] ?? 50_000);
const ROUNDS = Number(process.argv[3] ?? 5);
const WINDOW = 5_000;
const BODY = Buffer.alloc(1_024);
const EVENTS = { "nats-mode": "events" };
const TO_QUEUE = { "dest-uri": "amqp://", "dest-queue": "received" };
const SHOVELS = {
  ordinary: { "src-uri": "amqp://", "src-queue": "to-queue", ...TO_QUEUE },
  from: { ...EVENTS, "src-protocol": "nats", "src-subject": "sent", ...TO_QUEUE },
  to: { ...EVENTS, "src-uri": "amqp://", "src-queue": "to-nats", "dest-protocol": "nats", "dest-subject": "received" },
};

let onReceived = (): void => undefined;

async function rateOf(send: () => unknown): Promise<number> {
  const start = performance.now();
  await new Promise<void>((resolve) => {
    let received = 0;
    onReceived = () => {
      if (++received === MESSAGES) resolve();
      else if (received + WINDOW <= MESSAGES) send();
    };
    for (let sent = 0; sent < Math.min(WINDOW, MESSAGES); sent++) send();
  });
  return (1000 * MESSAGES) / (performance.now() - start);
}

try {
  const gateway = await startGateway({ args: ["--profile=rabbitmq", "--management-port=0"] });
  const http = new Http(managementUrl(gateway));
  for (const [name, value] of Object.entries(SHOVELS)) {
    await http.ask("PUT", `parameters/shovel/%2F/${name}`, { value });
    await until(async () => (await http.get(`shovels/vhost/%2F/${name}`)).state === "running");
  }
  const connections = [await connect(gateway.url), await connect(gateway.url)] as const;
  const [publisher, consumer] = [await connections[0].createChannel(), await connections[1].createChannel()];
  await consumer.consume("received", () => onReceived(), { noAck: true });
  const nats = await connectNats({ servers: gateway.natsUrl });
  nats.subscribe("received", { callback: () => onReceived() });
  await nats.flush();

  const rows = [
    { name: "an ordinary shovel", send: () => publisher.sendToQueue("to-queue", BODY, { persistent: true }) },
    { name: "events from NATS", send: () => nats.publish("sent", BODY) },
    { name: "events to NATS", send: () => publisher.sendToQueue("to-nats", BODY, { persistent: true }) },
  ].map((row) => ({ ...row, rates: [] as number[] }));
  // The first round only warms them up.
  for (let round = 0; round <= ROUNDS; round++) for (const { send, rates } of rows) rates.push(await rateOf(send));
  const medians = rows.map(({ rates }) => median(rates.slice(1)));
  console.log("| shovel | messages/s | ratio |\n|---|--:|--:|");
  for (const [index, rate] of medians.entries())
    console.log(`| ${rows[index]?.name} | ${Math.round(rate)} | ${(rate / (medians[0] ?? rate)).toFixed(2)} |`);
  await Promise.all([...connections, nats].map((connection) => connection.close()));
} finally {
  await releaseAll();
}
