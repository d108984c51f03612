// Microsoft's processors run no job twice while two gateways on three servers are replaced, one after the other.
import { once } from "node:events";
import { type AddressInfo, createServer, connect as dial, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import {
  ServiceBusAdministrationClient,
  type ServiceBusClient,
  type ServiceBusReceivedMessage,
} from "@azure/service-bus";
import { expect, it, onTestFinished } from "vitest";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { connect, connectionString, entityFile } from "../../harness/servicebus/namespace.ts";

const LOCK_SECONDS = 20;
const SESSION_JOB_MS = 2_000;
const SESSIONS = ["a", "b"];

/** Forwards each connection to the first of the ports that accepts it. Resolves to its own port. */
async function startBalancer(ports: () => readonly number[]): Promise<number> {
  const forward = (near: Socket, [port, ...others]: readonly number[]): void => {
    if (port === undefined) return void near.destroy();
    const far = dial(port, "127.0.0.1");
    const tryNext = () => forward(near, others);
    far.once("error", tryNext).once("connect", () => {
      far.off("error", tryNext).on("error", () => near.destroy());
      near
        .on("close", () => far.destroy())
        .pipe(far)
        .pipe(near);
    });
  };
  const server = createServer({ noDelay: true }, (near) =>
    forward(
      near.on("error", () => undefined),
      ports(),
    ),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** As the SDK's sample for sessions: accepts the next one whenever a session ends. */
async function processSessions(
  client: ServiceBusClient,
  handle: (body: string) => Promise<unknown>,
  abortSignal: AbortSignal,
) {
  while (!abortSignal.aborted) {
    const receiver = await client.acceptNextSession("carts", { abortSignal }).catch(() => sleep(100));
    if (receiver === undefined) continue;
    await new Promise((resolve) => {
      receiver.subscribe({
        processMessage: async ({ body }) => void (await handle(body)),
        processError: async (error) => resolve(error),
      });
    });
    await receiver.close();
  }
}

it("a rolling restart repeats neither long jobs nor the short jobs of sessions", async () => {
  const cluster = await NatsCluster.start();
  const AMQP_SERVICEBUS_CONFIG = entityFile([
    { Name: "jobs", Properties: { LockDuration: `PT${LOCK_SECONDS}S` } },
    { Name: "carts", Properties: { RequiresSession: true } },
  ]);
  const env = {
    NATS_URL: cluster.urls,
    AMQP_STREAM_REPLICAS: "3",
    AMQP_SERVICEBUS_CONFIG,
    AMQP_SHUTDOWN_TIMEOUT: undefined,
  };
  const gateways = [await startGateway({ env }), await startGateway({ env })];
  const port = await startBalancer(() => gateways.map((gateway) => gateway.port));
  const open = () => connect(connectionString(port), { retryOptions: { retryDelayInMs: 200 } });
  const long = ["long-1", "long-2", "long-3"];
  const stepsOf = (id: string) => Array.from({ length: 14 }, (_, step) => `${id}-${step}`);
  const producer = open();
  await producer.createSender("jobs").sendMessages(long.map((body) => ({ body })));
  for (const sessionId of SESSIONS)
    await producer.createSender("carts").sendMessages(stepsOf(sessionId).map((body) => ({ body, sessionId })));
  await producer.close();

  const started: string[] = [];
  const finish = Promise.withResolvers<void>();
  // After a reconnect, this SDK's processor would send its completion on the old connection. Another client names the
  // lock token, as .NET does.
  const completer = open().createReceiver("jobs");
  const processMessage = async (message: ServiceBusReceivedMessage) => {
    started.push(message.body);
    await finish.promise;
    await completer.completeMessage(message);
  };
  // Their idle calls would take any job that loses its lock.
  for (const client of [open(), open()])
    client
      .createReceiver("jobs")
      .subscribe(
        { processMessage, processError: async () => undefined },
        { maxConcurrentCalls: 4, autoCompleteMessages: false },
      );
  const ending = new AbortController();
  const handleStep = (body: string) => {
    started.push(body);
    return sleep(SESSION_JOB_MS);
  };
  for (const _ of SESSIONS) void processSessions(open(), handleStep, ending.signal);
  try {
    await expect.poll(() => started).toEqual(expect.arrayContaining([...long, "a-0", "b-0"]));
    const firstLocksEnded = sleep((LOCK_SECONDS + 6) * 1_000);
    for (const _ of [1, 2]) {
      await gateways[0]?.stop();
      gateways.shift();
      gateways.push(await startGateway({ env }));
    }
    await firstLocksEnded;
    finish.resolve();
    const admin = new ServiceBusAdministrationClient(connectionString(port));
    for (const name of ["jobs", "carts"])
      await expect
        .poll(async () => (await admin.getQueueRuntimeProperties(name)).totalMessageCount, { interval: 500 })
        .toBe(0);
  } finally {
    ending.abort();
    finish.resolve();
  }
  expect.soft(started.filter((body) => body.startsWith("long")).sort()).toEqual(long);
  for (const id of SESSIONS) expect(started.filter((body) => body.startsWith(id))).toEqual(stepsOf(id));
});
