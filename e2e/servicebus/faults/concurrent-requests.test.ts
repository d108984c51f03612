// A request of several parts is written once and never undone, and changes of one record take turns.
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import type { BootedGateway } from "../../harness/gateways/booted.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { releaseAll } from "../../harness/owned.ts";
import {
  connect,
  connectionString,
  entityFile,
  ruleNames,
  startNamespace,
} from "../../harness/servicebus/namespace.ts";

const TOMORROW = new Date(Date.now() + 86_400_000);
const range = (length: number): number[] => Array.from({ length }, (_, n) => n);
const numbered = (count: number) => range(count).map((body) => ({ messageId: `m${body}`, body }));

let natsPort: number;
let tap: NatsTap;
let gateway: BootedGateway;
let admin: ServiceBusAdministrationClient;

beforeAll(async () => {
  natsPort = Number(new URL((await startNats()).url).port);
  tap = await NatsTap.start(natsPort);
  gateway = await startNamespace([], { env: { NATS_URL: tap.url }, args: ["--management-port", "0"] });
  admin = new ServiceBusAdministrationClient(connectionString(gateway.port));
});
afterEach(() => {
  tap.intercept = () => false;
});
afterAll(releaseAll);

const sdk = () => connect(connectionString(gateway.port));
const scheduledIn = async (name: string) => (await admin.getQueueRuntimeProperties(name)).scheduledMessageCount;

/** The subjects of the matching publishes from now on. */
function watch(pattern: RegExp): string[] {
  const seen: string[] = [];
  tap.intercept = ({ subject }) => {
    if (pattern.test(subject)) seen.push(subject);
    return false;
  };
  return seen;
}

it("schedules all messages when a refused request is repeated", async () => {
  await admin.createQueue("small", { maxSizeInMegabytes: 1, requiresDuplicateDetection: true });
  const sender = sdk().createSender("small");
  for (const n of range(9)) await sender.sendMessages({ messageId: `large${n}`, body: Buffer.alloc(100_000) });
  const messages = numbered(20).map((each) => ({ ...each, body: Buffer.alloc(12_000) }));
  await expect(sender.scheduleMessages(messages, TOMORROW)).rejects.toMatchObject({ code: "QuotaExceeded" });
  await admin.updateQueue({ ...(await admin.getQueue("small")), maxSizeInMegabytes: 2 });
  await sender.scheduleMessages(messages, TOMORROW);
  expect(await scheduledIn("small")).toBe(20);
});

it.for([5, 1_100])("numbers %i messages around a duplicate, and cancels them in one write", async (count) => {
  const name = `numbers${count}`;
  await admin.createQueue(name, { requiresDuplicateDetection: true });
  const sender = sdk().createSender(name);
  await sender.scheduleMessages({ messageId: "m2", body: 2 }, TOMORROW);
  const numbers = await sender.scheduleMessages(numbered(count), TOMORROW);
  expect(numbers.splice(2, 1).map(String)).toEqual(["0"]);
  const [, ...peeked] = await sdk().createReceiver(name).peekMessages(5);
  expect(peeked.map(({ sequenceNumber }) => `${sequenceNumber}`)).toEqual(numbers.slice(0, 4).map(String));
  const deletions = watch(/MSG\.DELETE\.AMQP_SB/);
  await sender.cancelScheduledMessages(numbers);
  expect(await scheduledIn(name)).toBe(1);
  // A journal's cursor is deleted, and that request may be repeated.
  expect(deletions.length).toBeLessThan(count / 2);
});

it("numbers messages that are due at once", async () => {
  await admin.createQueue("due");
  const numbers = await sdk().createSender("due").scheduleMessages(numbered(50), new Date(0));
  expect(new Set(numbers.map(String).filter((each) => each !== "0")).size).toBe(50);
  await expect.poll(async () => (await admin.getQueueRuntimeProperties("due")).activeMessageCount).toBe(50);
});

it("reports a cancellation whose first answer was lost as done", async () => {
  await admin.createQueue("cancelled");
  const sender = sdk().createSender("cancelled");
  const numbers = await sender.scheduleMessages(numbered(1), TOMORROW);
  tap.intercept = ({ subject, reply, command }, send) => {
    if (!subject.endsWith("MSG.DELETE.AMQP_SB")) return false;
    send(command.replace(reply, "_INBOX.nobody"));
    tap.intercept = () => false;
    return true;
  };
  await sender.cancelScheduledMessages(numbers);
  expect(await scheduledIn("cancelled")).toBe(0);
});

it("writes a record once for each of many concurrent changes", async () => {
  await admin.createTopic("events");
  await admin.createSubscription("events", "all");
  const manager = sdk().createRuleManager("events", "all");
  const writes = watch(/\.\$entity\./);
  const filter = { sqlExpression: "1=1" };
  await Promise.all(
    range(10).flatMap((n) => [manager.createRule(`a${n}`, filter), admin.createRule("events", "all", `h${n}`, filter)]),
  );
  expect(await ruleNames(manager)).toHaveLength(21);
  expect(writes).toHaveLength(20);
});

it("keeps both of two concurrent changes of different properties", async () => {
  await admin.createQueue("edited");
  const http = new Http(managementUrl(gateway));
  await Promise.all(
    [{ MaxDeliveryCount: 3 }, { UserMetadata: "a" }].map((properties) =>
      http.ask("PUT", "servicebus/edited", { properties }),
    ),
  );
  expect(await admin.getQueue("edited")).toMatchObject({ maxDeliveryCount: 3, userMetadata: "a" });
});

it("finishes the schedules of a gateway that dies among them", async () => {
  await admin.createQueue("orphaned", { requiresDuplicateDetection: true });
  const own = await NatsTap.start(natsPort);
  const doomed = await startGateway({ env: { NATS_URL: own.url, AMQP_SERVICEBUS_CONFIG: entityFile([]) } });
  let written = 0;
  own.intercept = ({ subject }) => (subject.includes(".m.scheduled.") ? ++written : written) > 550;
  const sender = connect(connectionString(doomed.port)).createSender("orphaned");
  sender.scheduleMessages(numbered(600), new Date(Date.now() + 1_000)).catch(() => undefined);
  await expect.poll(() => written).toBeGreaterThan(550);
  await doomed.crash();
  await expect.poll(async () => (await admin.getQueueRuntimeProperties("orphaned")).activeMessageCount).toBe(600);
});
