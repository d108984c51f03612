// What each of Microsoft's SDKs does when a stop, full storage or a lost session lock interrupts its job. All run the
// same steps.
import { spawn } from "node:child_process";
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
import { fillReserve, LIMIT_BYTES } from "../../harness/servicebus/full-storage.ts";
import { connect, connectionString, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";
import { buildGo, GO_BUILD_TIMEOUT_MS, missingGo } from "../go/go.ts";
import { missingJava, startJava } from "./java/java.ts";

/** Runs a step, and resolves to "ok" or the text of its error. */
type Step = (line: string) => Promise<string>;

const QUEUES = [{ Name: "jobs" }, { Name: "carts", Properties: { RequiresSession: true } }];
const TLS = { AMQP_TLS_DEVELOPMENT: "1", AMQP_TLS_PORT: "0" };
const JAVA = new URL("java/Interruptions.java", import.meta.url);
const PYTHON = "/usr/bin/python3";
const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));
process.env.PYTHONPATH = [pathOf("python/.packages"), process.env.PYTHONPATH ?? []].flat().join(":");

function run(command: string, ...args: string[]): Step {
  const child = spawn(command, args, { stdio: ["pipe", "pipe", "ignore"] });
  own(child);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return async (line) => {
    child.stdin.write(`${line}\n`);
    return (await lines.next()).value;
  };
}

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
  Python: {
    reason: missing("azure-servicebus", [PYTHON, "-c", "import azure.servicebus"]),
    start: () => run(PYTHON, "-B", pathOf("python/interruptions.py")),
  },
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

    it("completes a job that outlasts a stop through another gateway", async ({ skip }) => {
      skip(name === "Python", "version 7.14 writes its outcome to the closed socket, and awaits no answer");
      let gateway = await startNamespace(QUEUES, { env: { ...TLS, NATS_URL: other.natsUrl } });
      const { stop } = gateway;
      const balancer = await startProxy("127.0.0.1", () => gateway.port);
      onTestFinished(() => balancer.close());
      const observer = connect(connectionString(other.port));
      await observer.createSender("jobs").sendMessages({ body: name });
      await expectOk(`connect ${connectionString(balancer.port)}`, "open jobs", "receive");
      gateway = other;
      await stop();
      // Java's SDK drops a settlement that starts while it handles the close, as the manual says.
      if (name === "Java") await sleep(2_000);
      await expectOk("complete");
      await expect.poll(() => countMessages(other, "jobs")).toBe(0);
    });

    it.for(["open jobs", "accept carts"])(
      "completes a message after full storage has refused its dead letter: %s",
      async (open) => {
        const queue = open.split(" ")[1] as string;
        const observer = connect(connectionString(full.port));
        await observer.createSender(queue).sendMessages({ body: name, sessionId: name });
        onTestFinished(await fillReserve(full, 0.6));
        await expectOk(`connect ${connectionString(full.port)}`, open, "receive");
        // Python's version 7.14 does not wait for the answer.
        expect.soft(await step("dead-letter")).toMatch(name === "Python" ? "ok" : "the storage is full");
        // The refusal has ended the lock, so a client that ignores it deletes nothing.
        await step("complete");
        expect(await countMessages(full, queue)).toBe(1);
        await expectOk("receive", "complete");
        await expect.poll(() => countMessages(full, queue)).toBe(0);
      },
    );

    it.for(["complete", "hold"])("ends its wait for a message when its session's lock expires: %s", async (first) => {
      const queue = `lost-${name}-${first}`;
      await administrationOf(other).createQueue(queue, { requiresSession: true, lockDuration: "PT5S" });
      await connect(connectionString(other.port)).createSender(queue).sendMessages({ body: "", sessionId: "a" });
      await expectOk(`connect ${connectionString(other.port)}`, `accept ${queue}`);
      // On a slow machine the lock may expire during these steps already.
      await step("receive");
      if (first === "complete") await step("complete");
      expect(await step("receive")).toMatch(/lock on the session|SessionLockLost|client is terminated|^no message$/);
    });
  });
