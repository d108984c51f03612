// What no client of Service Bus should send: it is refused, and neither the gateway nor anybody else has to bear it.
import { encodeMessage, Message, type MessageInput, symbol, typed, type Value } from "@amqp/codec10";
import type { ServiceBusReceivedMessage } from "@azure/service-bus";
import { afterEach, beforeAll, describe, expect, it } from "vitest";
import type { BootedGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { connect, connectionString, putToken, ruleNames, startNamespace } from "../harness/servicebus/namespace.ts";
import { type Taken, Transactor } from "../harness/transactor.ts";

let gateway: BootedGateway;

beforeAll(async () => {
  const queues = [
    ...["plain", "asked", "reasons"].map((Name) => ({ Name })),
    { Name: "sessions", Properties: { RequiresSession: true } },
    { Name: "properties", Properties: { MaxDeliveryCount: 2 } },
  ];
  const rules = { Name: "topic", Subscriptions: [{ Name: "grouped", Properties: { RequiresSession: true } }] };
  gateway = await startNamespace(queues, { args: ["--management-port", "0"] }, [rules]);
});
afterEach(() => {
  expect(gateway.lines.filter(({ level }) => level === "error" || level === "fatal")).toEqual([]);
});

const open = (): Promise<Transactor> => Transactor.connect(gateway.port, putToken(gateway.port));
const BODY = "005375a00178";

describe("a message is rejected", () => {
  const scheduled = (time: bigint): string =>
    encodeMessage({
      messageAnnotations: [[symbol("x-opt-scheduled-enqueue-time"), typed("timestamp", time)]],
      body: Buffer.from("x"),
    }).toString("hex");

  it.each([
    ["whose header has other types", `005370c00401a10178${BODY}`],
    ["whose application properties are none", `005374c10302ff01${BODY}`],
    ["that is scheduled for a time that no calendar has", scheduled(2n ** 62n)],
    ["that is scheduled for the year 10000", scheduled(253_402_300_800_000n)],
  ])("%s", async (_, octets) => {
    const client = await open();
    const sender = await client.sender("plain");
    expect(await client.sendOctets(sender, Buffer.from(octets, "hex"))).toMatchObject({ type: "rejected" });
    expect(await client.sendOctets(sender, Buffer.from(BODY, "hex"))).toEqual({ type: "accepted" });
    expect(await client.take(await client.receiver("plain", 1))).toMatchObject({ text: "x" });
    client.destroy();
  });

  it("whose session id is longer than Azure takes", async () => {
    const client = await open();
    const message = encodeMessage({ properties: { groupId: "x".repeat(10_000) }, body: Buffer.from("x") });
    for (const entity of ["sessions", "topic"]) {
      expect(await client.sendOctets(await client.sender(entity), message)).toMatchObject({ type: "rejected" });
    }
    const sdk = connect(connectionString(gateway.port));
    await expect(sdk.acceptSession("sessions", "x".repeat(10_000))).rejects.toThrow("Failed to create a receiver");
    client.destroy();
  });
});

it("an oversized message is refused at once and reported to operators, and its sender continues", async () => {
  const sender = connect(connectionString(gateway.port)).createSender("plain");
  const large = { body: Buffer.alloc(9_000_000) };
  await expect(sender.sendMessages(large)).rejects.toMatchObject({
    code: "MessageSizeExceeded",
    message: expect.stringMatching(/size:9000\d{3} bytes\) exceeds the limit \(8387584 bytes\)/),
  });
  const later = new Date(Date.now() + 3_600_000);
  await expect(sender.scheduleMessages(large, later)).rejects.toMatchObject({ code: "MessageSizeExceeded" });
  await sender.sendMessages({ body: "x" });
  const text = expect.stringMatching(/^message size 9000\d{3} is larger than the maximum \(8387584/);
  const { refusals } = await new Http(managementUrl(gateway)).get("overview");
  expect(refusals).toMatchObject([{ name: "amqp:link:message-size-exceeded" }, { name: "message-too-large", text }]);
  expect(gateway.lines.filter(({ refusal }) => refusal === "message-too-large")).toHaveLength(1);
});

describe("a message of the greatest size is dead-lettered", () => {
  const body = Buffer.alloc(8 * 1024 * 1024 - 1_024 - 300);

  it.each(["reasons", "properties"])("whatever %s its receiver adds", async (queue) => {
    const sdk = connect(connectionString(gateway.port));
    await sdk.createSender(queue).sendMessages({ body });
    const receiver = sdk.createReceiver(queue);
    const take = async (): Promise<ServiceBusReceivedMessage> =>
      (await receiver.receiveMessages(1, { maxWaitTimeInMs: 60_000 }))[0] as ServiceBusReceivedMessage;
    if (queue === "reasons") {
      const why = { deadLetterReason: "r".repeat(3_000), deadLetterErrorDescription: "d".repeat(4_000) };
      await receiver.deadLetterMessage(await take(), why);
    } else
      for (let times = 0; times < 2; times++) await receiver.abandonMessage(await take(), { p: "x".repeat(50_000) });
    const letters = sdk.createReceiver(queue, { subQueueType: "deadLetter" });
    const [letter] = await letters.receiveMessages(1, { maxWaitTimeInMs: 60_000 });
    expect(letter?.deadLetterReason).toMatch(queue === "reasons" ? /^r{125}…$/ : "MaxDeliveryCountExceeded");
  });
});

describe("$management", () => {
  const request = (operation: string, body: readonly (readonly [string, Value])[]): MessageInput => ({
    applicationProperties: [["operation", `com.microsoft:${operation}`]],
    body: { type: "amqp-value", value: typed("map", body) },
  });
  const sql = (expression: string): readonly (readonly [string, Value])[] => [
    ["rule-name", "r"],
    ["rule-description", typed("map", [["sql-filter", typed("map", [["expression", expression]])]])],
  ];
  const statusOf = ({ delivery }: Taken): Record<string, unknown> =>
    Object.fromEntries(new Message(delivery.message).applicationProperties ?? []);

  it("answers requests with any numbers", async () => {
    const client = await open();
    const answers = await client.receiver("asked/$management", 100);
    const numbers = [-5, 0, 1.5, Number.NaN, 1e300];
    const requests = numbers.flatMap((number) => [
      request("peek-message", [
        ["from-sequence-number", 1n],
        ["message-count", typed("double", number)],
      ]),
      request("peek-message", [
        ["from-sequence-number", typed("double", number)],
        ["message-count", 1],
      ]),
      request("cancel-scheduled-message", [["sequence-numbers", [typed("double", number)]]]),
      request("receive-by-sequence-number", [
        ["sequence-numbers", [typed("double", number)]],
        ["receiver-settle-mode", 1],
      ]),
    ]);
    const statuses: unknown[] = [];
    for (const each of requests) {
      await client.request("asked/$management", each);
      statuses.push(statusOf(await client.take(answers)).statusCode);
    }
    // Only a peek from a whole sequence number is valid, and the queue is empty. A duplicate's number, 0, can be
    // cancelled.
    expect(statuses).toEqual(
      numbers.flatMap((number) => [400, Number.isSafeInteger(number) ? 204 : 400, number === 0 ? 200 : 400, 400]),
    );
    client.destroy();
  });

  it("refuses filters that are nested without end", async () => {
    const client = await open();
    const path = "topic/Subscriptions/grouped/$management";
    const answers = await client.receiver(path, 100);
    // The shorter filters pass the length limit and reach the parser's depth limit.
    for (const [depth, reason] of [
      [100, "at most 64 levels"],
      [100_000, "characters"],
    ] as const) {
      for (const filter of [`${"(".repeat(depth)}1=1${")".repeat(depth)}`, `${"NOT ".repeat(depth)}1=1`]) {
        await client.request(path, request("add-rule", sql(filter)));
        expect(statusOf(await client.take(answers))).toMatchObject({
          statusCode: 400,
          statusDescription: expect.stringContaining(reason),
        });
      }
    }
    const rules = connect(connectionString(gateway.port)).createRuleManager("topic", "grouped");
    expect(await ruleNames(rules)).toEqual(["$Default"]);
    client.destroy();
  });

  it("takes no more requests than answers are read", async () => {
    const client = await open();
    const answers = await client.receiver("asked/$management", 0);
    const sender = await client.sender("asked/$management");
    const peek = encodeMessage(
      request("peek-message", [
        ["from-sequence-number", 1n],
        ["message-count", 1],
      ]),
    );
    for (let sent = 0; sent < 100; sent++) await client.sendOctets(sender, peek);
    await client.request("plain", { body: Buffer.from("round trip") });
    expect(sender.credit).toBe(0);
    answers.grant(100);
    for (let read = 0; read < 100; read++) await client.take(answers);
    await client.sendOctets(sender, peek);
    client.destroy();
  });
});
