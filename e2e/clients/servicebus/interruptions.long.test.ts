// What each of Microsoft's SDKs does when a stop, full storage or a lost session lock interrupts its job. All run the
// same steps.
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import {
  ServiceBusAdministrationClient,
  type ServiceBusClient,
  type ServiceBusReceivedMessage,
  type ServiceBusReceiver,
} from "@azure/service-bus";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { startProxy } from "../../harness/faults/proxy.ts";
import type { BootedGateway } from "../../harness/gateways/booted.ts";
import { own } from "../../harness/owned.ts";
import { missing } from "../../harness/script.ts";
import { fillBySending, fillReserve, LIMIT_BYTES } from "../../harness/servicebus/full-storage.ts";
import { connect, connectionString, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";
import { buildGo, GO_BUILD_TIMEOUT_MS, missingGo } from "../go/go.ts";
import { missingJava, startJava } from "./java/java.ts";

/** Runs a step, and resolves to "ok" or the text of its error. */
type Step = (line: string) => Promise<string>;

const QUEUES = [
  { Name: "jobs" },
  { Name: "short-locks", Properties: { LockDuration: "PT10S" } },
  { Name: "carts", Properties: { RequiresSession: true } },
];
const TLS = { AMQP_TLS_DEVELOPMENT: "1", AMQP_TLS_PORT: "0" };
const JAVA = new URL("java/Interruptions.java", import.meta.url);
const PYTHON = "/usr/bin/python3";
const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));

function run(command: string, ...args: string[]): Step {
  const child = spawn(command, args, { stdio: ["pipe", "pipe", "ignore"] });
  own(child);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return async (line) => {
    child.stdin.write(`${line}\n`);
    return String((await lines.next()).value);
  };
}

function python(packages: string) {
  const command = ["env", `PYTHONPATH=${pathOf(packages)}`, PYTHON, "-B"] as const;
  return {
    reason: missing(`azure-servicebus in ${packages}`, [...command, "-c", "import azure.servicebus"]),
    start: () => run(...command, pathOf("python/interruptions.py")),
  };
}

/** Debian's version awaits no answer to a settlement, and the one from PyPI does. */
const PYTHONS = { "Python 7.14": python("python/.packages"), "Python 7.15": python("../recipes/.packages/python") };

function runJavaScript(): Step {
  let client: ServiceBusClient;
  let receiver: ServiceBusReceiver;
  let message: ServiceBusReceivedMessage;
  const steps: Record<string, (argument: string) => Promise<unknown>> = {
    connect: async (text) => (client = connect(text, { retryOptions: { maxRetries: 3, retryDelayInMs: 100 } })),
    open: async (queue) => (receiver = client.createReceiver(queue)),
    accept: async (queue) => (receiver = await client.acceptNextSession(queue, { maxAutoLockRenewalDurationInMs: 0 })),
    receive: async () => (message = await receiveOne(receiver)),
    complete: () => receiver.completeMessage(message),
    "dead-letter": () =>
      receiver.deadLetterMessage(message, { deadLetterReason: "", deadLetterErrorDescription: "x".repeat(30_000) }),
  };
  return async (line) => {
    const [name = "", argument = ""] = line.split(" ");
    return await Promise.resolve(steps[name]?.(argument)).then(() => "ok", String);
  };
}

const SDKS: Record<string, { reason?: string | undefined; start(): Step | Promise<Step> }> = {
  JavaScript: { start: runJavaScript },
  Go: { reason: missingGo(), start: async () => run(await buildGo(new URL("go/interruptions.go", import.meta.url))) },
  Java: { reason: missingJava(JAVA), start: () => startJava(JAVA, "").next },
  ...PYTHONS,
};

const administrationOf = ({ port }: BootedGateway) => new ServiceBusAdministrationClient(connectionString(port));
const countMessages = async (gateway: BootedGateway, queue: string) =>
  (await administrationOf(gateway).getQueueRuntimeProperties(queue)).totalMessageCount;

let full: BootedGateway;
let other: BootedGateway;

beforeAll(async () => {
  other = await startNamespace(QUEUES, { env: TLS });
  full = await startNamespace(QUEUES, { env: TLS, args: ["--stream-max-bytes", `${LIMIT_BYTES}`] });
});

for (const [name, { reason, start }] of Object.entries(SDKS))
  describe.skipIf(reason !== undefined)(name, () => {
    let step: Step;
    const expectOk = async (...lines: string[]) => {
      for (const line of lines) expect(await step(line), line).toBe("ok");
    };

    beforeAll(async () => {
      step = await start();
    }, GO_BUILD_TIMEOUT_MS);

    it("completes a job that outlasts a stop through another gateway", async () => {
      let gateway = await startNamespace(QUEUES, { env: { ...TLS, NATS_URL: other.natsUrl } });
      const { stop } = gateway;
      const balancer = await startProxy("127.0.0.1", () => gateway.port);
      onTestFinished(() => balancer.close());
      const observer = connect(connectionString(other.port));
      const queue = name === "Python 7.14" ? "short-locks" : "jobs";
      await observer.createSender(queue).sendMessages({ body: name });
      await expectOk(`connect ${connectionString(balancer.port)}`, `open ${queue}`, "receive");
      gateway = other;
      await stop();
      // Java's SDK drops a settlement that starts while it handles the close, as the manual says.
      if (name === "Java") await sleep(2_000);
      await expectOk("complete");
      // This version writes its outcome to the closed socket, so the job is repeated when its lock has expired.
      if (name === "Python 7.14")
        await expectOk(`connect ${connectionString(other.port)}`, `open ${queue}`, "receive", "complete");
      await expect.poll(() => countMessages(other, queue)).toBe(0);
    });

    it.for(["open jobs", "accept carts"])(
      "completes a message after storage without prepaid room has refused its dead letter: %s",
      async (open) => {
        const queue = open.split(" ")[1] as string;
        const observer = connect(connectionString(full.port));
        await observer.createSender(queue).sendMessages({ body: name, sessionId: name });
        onTestFinished(await fillReserve(full, 0.8));
        await expectOk(`connect ${connectionString(full.port)}`, open, "receive");
        // Python's version 7.14 does not wait for the answer.
        expect.soft(await step("dead-letter")).toMatch(name === "Python 7.14" ? "ok" : "the storage is full");
        // Java's SDK reports an outcome before it forgets the delivery, and loses a settlement that starts in between.
        if (name === "Java") await sleep(2_000);
        // The refusal has ended the lock, so a client that ignores it deletes nothing.
        await step("complete");
        expect(await countMessages(full, queue)).toBe(1);
        await expectOk("receive", "complete");
        await expect.poll(() => countMessages(full, queue)).toBe(0);
      },
    );

    it.for(["jobs", "carts"])(
      "dead-letters a message of %s once, in storage that senders have filled",
      async (queue) => {
        const gateway = await startNamespace(QUEUES, { env: TLS, args: ["--stream-max-bytes", `${LIMIT_BYTES}`] });
        onTestFinished(gateway.stop);
        const observer = connect(connectionString(gateway.port));
        const count = await fillBySending(observer.createSender(queue), { body: Buffer.alloc(20_000), sessionId: "a" });
        await expectOk(`connect ${connectionString(gateway.port)}`, queue === "jobs" ? "open jobs" : "accept carts");
        for (let letters = 0; letters < 3; letters++) await expectOk("receive", "dead-letter");
        await expectOk("receive", "complete");
        await expect
          .poll(() => administrationOf(gateway).getQueueRuntimeProperties(queue))
          .toMatchObject({ activeMessageCount: count - 4, deadLetterMessageCount: 3 });
        const letters = await observer.createReceiver(queue, { subQueueType: "deadLetter" }).peekMessages(3);
        expect(letters[2]).toMatchObject({ deadLetterErrorDescription: `${"x".repeat(77)}…`, deliveryCount: 0 });
      },
    );

    it.for(["complete", "hold"])("ends its wait for a message when its session's lock expires: %s", async (first) => {
      const queue = `lost-${name.replace(" ", "-")}-${first}`;
      await administrationOf(other).createQueue(queue, { requiresSession: true, lockDuration: "PT5S" });
      await connect(connectionString(other.port)).createSender(queue).sendMessages({ body: "", sessionId: "a" });
      await expectOk(`connect ${connectionString(other.port)}`, `accept ${queue}`);
      // On a slow machine the lock may expire during these steps already.
      await step("receive");
      if (first === "complete") await step("complete");
      expect(await step("receive")).toMatch(/lock on the session|SessionLockLost|client is terminated|^no message$/);
    });
  });

// Python gives each sender its own connection, and pauses for seconds before it reconnects.
for (const [name, { reason, start }] of Object.entries(PYTHONS))
  it.skipIf(reason !== undefined).for(["open", "accept"])(
    `${name} sends its result and completes its job during a rolling stop: %s`,
    async (open) => {
      const [jobs, results] = [`jobs-${randomUUID()}`, `results-${randomUUID()}`];
      await administrationOf(other).createQueue(jobs, { requiresSession: open === "accept" });
      await administrationOf(other).createQueue(results);
      await connect(connectionString(other.port)).createSender(jobs).sendMessages({ body: "", sessionId: "a" });
      const stopping = await startNamespace(QUEUES, { env: { NATS_URL: other.natsUrl, AMQP_SHUTDOWN_TIMEOUT: "900" } });
      let gateway = stopping;
      const balancer = await startProxy("127.0.0.1", () => gateway.port);
      onTestFinished(() => balancer.close());
      const step = start();
      for (const line of [
        `connect ${connectionString(balancer.port)}`,
        `open-sender ${results}`,
        `${open} ${jobs}`,
        "receive",
      ])
        expect(await step(line), line).toBe("ok");
      const connections = balancer.accepted;
      gateway = other;
      const stopped = stopping.stop();
      expect(await Promise.race([stopped.then(() => "stopped"), sleep(1_500, "waiting")])).toBe("waiting");
      for (const line of ["send", "complete", "close"]) expect(await step(line), line).toBe("ok");
      await stopped;
      expect([await countMessages(other, jobs), await countMessages(other, results)]).toEqual([0, 1]);
      expect(balancer.accepted, "the job has needed no new connection").toBe(connections);
    },
  );
