// Rolling restarts of the reference deployment's NATS servers under Celery, an exclusive subscriber and a Service Bus
// processor:
//   node e2e/random/torture/production/rolling.ts [ROUNDS]
// Needs a build, openssl and the Celery that .ci/clients installs. Exit code 1 if a client has noticed anything.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { connect } from "amqplib";
import { Production } from "../../../deployment/production.ts";
import { own, releaseAll } from "../../../harness/owned.ts";
import { until } from "../../../harness/patience.ts";
import { prepareCommand } from "../command.ts";
import { APP_KEY, declare, open } from "./clients.ts";

const PYTHON = join(import.meta.dirname, "../../../clients/rabbitmq/.packages/celery/bin/python");
const errors: string[] = [];
const flows: Map<string, { sent: string[]; received: string[] }> = new Map();
const stop = new AbortController();

await prepareCommand();
const site = await Production.create();
if (site.createSecrets("localhost") !== 0) throw new Error("create-secrets.sh failed");
const keys = site.addKey(APP_KEY);
setDefaultCACertificates([...getCACertificates(), site.read("secrets/tls.pem")]);
await site.startServers();
for (const index of site.amqpPorts.keys()) await site.startGateway(index, { LOG_LEVEL: "info" });

const running = Promise.all([celery(), subscriber(), processor()].map((client) => client.catch(failed("a client"))));
await until(() => errors.length > 0 || [...flows.values()].every(({ received }) => received.length > 0));
for (let round = 1; round <= Number(process.argv[2] ?? 10) && errors.length === 0; round++) {
  for (const index of site.servers.keys()) await site.restartServer(index).then(() => sleep(3_000));
  console.log(`rolling restart ${round} is complete`);
}
stop.abort();
await running;
await until(() => [...flows.values()].every(({ sent, received }) => received.length >= sent.length)).catch(
  failed("the end"),
);
for (const [name, { sent, received }] of flows) {
  console.log(`${name}: ${sent.length} sent, ${received.length} received`);
  // Only sessions guarantee order.
  if (name === "Service Bus") received.sort((a, b) => Number(a) - Number(b));
  if (`${sent}` !== `${received}`) errors.push(`${name} has a gap, a duplicate or another order`);
}
const exitCode = errors.length === 0 ? 0 : 1;
console.log(errors.join("\n") || "no client has noticed");
await releaseAll();
process.exit(exitCode);

function failed(who: string): (error: unknown) => void {
  return (error) => void errors.push(`${who}: ${error}`);
}

function flow(name: string): { sent: string[]; received: string[] } {
  const numbers = { sent: [], received: [] };
  flows.set(name, numbers);
  return numbers;
}

function urlOf(gateway: number): string {
  return `amqps://admin:${site.passwordOf("admin")}@localhost:${site.amqpPorts[gateway]}`;
}

async function publish(sent: string[], send: (id: string) => unknown): Promise<void> {
  for (; !stop.signal.aborted; await sleep(50)) {
    await send(`${sent.length}`);
    sent.push(`${sent.length}`);
  }
}

async function celery(): Promise<void> {
  const { sent, received } = flow("Celery");
  const start = (gateway: number, lines: string[], command: string) => {
    const env = {
      BROKER_URL: urlOf(gateway),
      BROKER_CA: join(site.folder, "secrets/tls.pem"),
      PYTHONWARNINGS: "ignore",
    };
    const child = spawn(PYTHON, ["-B", ...command.split(" ")], { cwd: import.meta.dirname, env });
    own(child);
    createInterface(child.stdout).on("line", (line) => lines.push(line));
    createInterface(child.stderr).on("line", failed("Celery"));
    return child;
  };
  start(0, received, "-m celery --quiet -A celery_tasks worker --pool solo --loglevel warning");
  const producer = start(1, sent, "celery_tasks.py");
  stop.signal.addEventListener("abort", () => producer.stdin.end());
  await once(producer, "close");
}

async function subscriber(): Promise<void> {
  const { sent, received } = flow("exclusive subscriber");
  const fail = failed("amqplib");
  const openChannel = async (gateway: number) =>
    (await (await connect(urlOf(gateway))).on("error", fail).on("close", fail).createChannel()).on("error", fail);
  const [publishing, consuming] = [await openChannel(0), await openChannel(1)];
  const { queue } = await consuming.assertQueue("", { exclusive: true });
  await consuming.bindQueue(queue, "amq.fanout", "");
  await consuming.consume(queue, (message) => (message ? received.push(`${message.content}`) : fail("cancelled")), {
    noAck: true,
  });
  await publish(sent, (id) => publishing.publish("amq.fanout", "", Buffer.from(id)));
}

async function processor(): Promise<void> {
  const { sent, received } = flow("Service Bus");
  const access = { port: site.amqpPorts[0] ?? 0, password: site.passwordOf("app"), keys };
  await declare(access);
  const session = await open("servicebus", access);
  void session.failed.then(failed("Service Bus"));
  await session.consume("main", (id) => {
    received.push(id);
    return "accept";
  });
  await publish(sent, (id) => session.send(id, 0));
}
