// The operations of $management, by @azure/service-bus where it has them: renewing, browsing, scheduling.

import { lookup, Message, type Typed, typed, type Value } from "@amqp/codec10";
import type { PeekMessagesOptions, ServiceBusClient, ServiceBusReceivedMessage } from "@azure/service-bus";
import { Connection, type Message as RheaMessage } from "rhea-promise";
import { beforeAll, describe, expect, it } from "vitest";
import { PATIENCE, until } from "../harness/patience.ts";
import { connect, connectionString, putToken, startNamespace } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

const WAIT = { maxWaitTimeInMs: PATIENCE };

let port = 0;
let client: ServiceBusClient;

beforeAll(async () => {
  const Properties = { LockDuration: "PT2S" };
  ({ port } = await startNamespace([
    { Name: "renewed", Properties },
    { Name: "peeked" },
    { Name: "scheduled" },
    { Name: "cancelled" },
    { Name: "settled" },
    { Name: "purged" },
    { Name: "purged-sessions", Properties: { RequiresSession: true } },
  ]));
});

function open(): ServiceBusClient {
  client = connect(connectionString(port));
  return client;
}

describe("$management", () => {
  it("renews a lock for as long as its holder asks", async () => {
    const receiver = open().createReceiver("renewed", { maxAutoLockRenewalDurationInMs: 0 });
    await client.createSender("renewed").sendMessages({ body: "x" });
    const [message] = await receiver.receiveMessages(1, WAIT);
    const held = message as ServiceBusReceivedMessage;
    const begun = Date.now();
    while (Date.now() < begun + 5_000) {
      const until = await receiver.renewMessageLock(held);
      expect(Number(until)).toBeGreaterThan(Date.now());
    }
    await receiver.completeMessage(held);
    await expect(receiver.renewMessageLock(held)).rejects.toMatchObject({ code: "MessageLockLost" });
  });

  it("shows messages in their order without taking them", async () => {
    const sender = open().createSender("peeked");
    await sender.sendMessages([1, 2, 3].map((body) => ({ body })));
    await sender.scheduleMessages({ body: "later" }, new Date(Date.now() + 3_600_000));
    const receiver = client.createReceiver("peeked");
    const [first] = await receiver.receiveMessages(1, WAIT);
    await receiver.deferMessage(first as ServiceBusReceivedMessage);
    const peeked = await receiver.peekMessages(10);
    expect(peeked.map(({ body, state }) => [body, state])).toEqual([
      [1, "deferred"],
      [2, "active"],
      [3, "active"],
      ["later", "scheduled"],
    ]);
    expect(await receiver.peekMessages(10)).toEqual([]);
    const fromSequenceNumber = peeked[2]?.sequenceNumber as NonNullable<ServiceBusReceivedMessage["sequenceNumber"]>;
    const [third] = await receiver.peekMessages(1, { fromSequenceNumber });
    expect(third?.body).toBe(3);
  });

  it("delivers a scheduled message when it is due", async () => {
    const sender = open().createSender("scheduled");
    const due = new Date(Date.now() + 2_000);
    await sender.scheduleMessages([{ body: "a" }, { body: "b" }], due);
    await sender.sendMessages({ body: "now" });
    const receiver = client.createReceiver("scheduled", { receiveMode: "receiveAndDelete" });
    const came: [unknown, number][] = [];
    while (came.length < 3) {
      for (const { body } of await receiver.receiveMessages(1, WAIT)) came.push([body, Date.now()]);
    }
    expect(came.map(([body]) => body).sort()).toEqual(["a", "b", "now"]);
    for (const [body, time] of came) if (body !== "now") expect(time).toBeGreaterThanOrEqual(Number(due));
  });

  it("cancels a scheduled message once", async () => {
    const sender = open().createSender("cancelled");
    const [number] = await sender.scheduleMessages({ body: "never" }, new Date(Date.now() + 3_600_000));
    const cancelled = number as NonNullable<typeof number>;
    await sender.cancelScheduledMessages(cancelled);
    await expect(sender.cancelScheduledMessages(cancelled)).rejects.toMatchObject({ code: "MessageNotFound" });
    expect(await client.createReceiver("cancelled").peekMessages(10)).toEqual([]);
  });

  it("cancels all of several scheduled messages or none", async () => {
    const sender = open().createSender("cancelled");
    const numbers = await sender.scheduleMessages([{ body: 1 }, { body: 2 }], new Date(Date.now() + 3_600_000));
    const [first] = numbers;
    const scheduled = async (): Promise<unknown[]> =>
      (await client.createReceiver("cancelled").peekMessages(10)).map(({ body }) => body);
    const unknown = first?.add(1_000_000) as NonNullable<typeof first>;
    await expect(sender.cancelScheduledMessages([...numbers, unknown])).rejects.toMatchObject({
      code: "MessageNotFound",
    });
    expect(await scheduled()).toEqual([1, 2]);
    await sender.cancelScheduledMessages(numbers);
    expect(await scheduled()).toEqual([]);
  });

  it("deletes the oldest messages, except for locked, deferred and scheduled ones", async () => {
    const sender = open().createSender("purged");
    const send = (...bodies: readonly number[]): Promise<void> => sender.sendMessages(bodies.map((body) => ({ body })));
    await send(1, 2, 3, 4, 5, 6);
    await sender.scheduleMessages({ body: "later" }, new Date(Date.now() + 3_600_000));
    const receiver = client.createReceiver("purged");
    const held: ServiceBusReceivedMessage[] = [];
    while (held.length < 2) held.push(...(await receiver.receiveMessages(2 - held.length, WAIT)));
    await receiver.deferMessage(held[1] as ServiceBusReceivedMessage);
    const left = async (): Promise<unknown[]> => {
      // Otherwise it goes on where it ended.
      const options = { fromSequenceNumber: held[0]?.sequenceNumber } as PeekMessagesOptions;
      return (await receiver.peekMessages(10, options)).map(({ body }) => body);
    };

    const other = await Transactor.connect(port, putToken(port));
    const erase = async (name: string, ...body: readonly (readonly [string, Value])[]): Promise<unknown[]> => {
      const address = `${name}/$management`;
      const answers = await other.receiver(address, 1);
      const applicationProperties = [["operation", "com.microsoft:batch-delete-messages"]] as const;
      await other.request(address, { applicationProperties, body: { type: "amqp-value", value: typed("map", body) } });
      const answer = new Message((await other.take(answers)).delivery.message);
      const { value } = answer.body as { readonly value: Typed<"map"> };
      return [new Map(answer.applicationProperties).get("statusCode"), lookup(value.value, "message-count")];
    };
    expect(await erase("purged", ["message-count", 2])).toEqual([200, 2]);
    expect(await left()).toEqual([1, 2, 5, 6, "later"]);
    const before = Date.now();
    await until(() => Date.now() > before + 1);
    await send(7);
    const older = ["enqueued-time-utc", typed("timestamp", BigInt(before))] as const;
    expect(await erase("purged", ["message-count", 500], older)).toEqual([200, 2]);
    expect(await left()).toEqual([1, 2, "later", 7]);
    expect(await erase("purged", ["message-count", 500], older)).toEqual([204, undefined]);

    expect(await erase("purged-sessions", ["message-count", 1])).toEqual([400, undefined]);
    expect(await erase("purged-sessions", ["message-count", 1], ["session-id", "a"])).toEqual([410, undefined]);
    other.destroy();
  });

  it("settles a message whose link is gone", async () => {
    const sender = open().createSender("settled");
    await sender.sendMessages({ body: "x" });
    const receiver = client.createReceiver("settled");
    const [message] = await receiver.receiveMessages(1, WAIT);
    await receiver.close();
    const other = client.createReceiver("settled");
    await other.completeMessage(message as ServiceBusReceivedMessage);
    expect(await other.peekMessages(1)).toEqual([]);
  });

  it("answers an unknown operation with 501, and names the missing field of others", async () => {
    const options = { host: "127.0.0.1", port, username: "RootManageSharedAccessKey", reconnect: false };
    const connection = new Connection({ ...options, transport: "tcp" });
    await connection.open();
    const answers: RheaMessage[] = [];
    const onMessage = ({ message }: { message?: RheaMessage | undefined }): void => {
      if (message !== undefined) answers.push(message);
    };
    const target = { address: "reply-here" };
    await connection.createReceiver({ source: "settled/$management", target, onMessage, onError: () => undefined });
    const sender = await connection.createAwaitableSender({ target: { address: "settled/$management" } });
    for (const operation of ["com.microsoft:make-coffee", "com.microsoft:peek-message"]) {
      const application_properties = { operation };
      await sender.send({ message_id: operation, reply_to: "reply-here", body: {}, application_properties });
    }
    await until(() => answers.length === 2);
    const [unknown, forbidden] = answers.map(({ application_properties: properties }) => properties);
    expect(unknown).toMatchObject({ statusCode: 501, errorCondition: "amqp:not-implemented" });
    expect(unknown?.statusDescription).toContain("'com.microsoft:make-coffee' is not implemented");
    expect(forbidden).toMatchObject({ statusCode: 401, errorCondition: "amqp:unauthorized-access" });
    await connection.close();
  });
});
