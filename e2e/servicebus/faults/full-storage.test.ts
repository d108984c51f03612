// Each way in which stored bytes can multiply respects AMQP_STREAM_MAX_BYTES, and full storage can always be emptied.
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { connect as connectNats } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { connect, connectionString, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";

const LIMIT_BYTES = 4 * 1024 * 1024;
const QUOTA_EXCEEDED = { code: "QuotaExceeded" };
const SUBSCRIPTIONS = ["a", "b", "c", "d"];
const body = Buffer.alloc(100_000);

async function start() {
  const gateway = await startNamespace(
    [
      { Name: "jobs", Properties: { ForwardDeadLetteredMessagesTo: "events" } },
      { Name: "carts", Properties: { RequiresSession: true } },
    ],
    { args: ["--stream-max-bytes", `${LIMIT_BYTES}`] },
    [{ Name: "events", Subscriptions: SUBSCRIPTIONS.map((Name) => ({ Name })) }],
  );
  const nats = await connectNats({ servers: gateway.natsUrl });
  onTestFinished(() => nats.close());
  const client = connect(connectionString(gateway.port));
  return {
    client,
    admin: new ServiceBusAdministrationClient(connectionString(gateway.port)),
    logged: (text: string) => expect.poll(() => JSON.stringify(gateway.lines).includes(text)).toBe(true),
    async expectWithinLimit() {
      const answer = await nats.request("$JS.API.INFO");
      expect(answer.json<{ storage: number }>().storage).toBeLessThan(LIMIT_BYTES);
    },
  };
}

/** Repeats a write of one `body` until the storage refuses it, and resolves to the number of successes. */
async function fill(write: (index: number) => Promise<unknown>): Promise<number> {
  let count = 0;
  const writeAll = async () => {
    for (; count < LIMIT_BYTES / body.length; count++) await write(count);
  };
  await expect(writeAll()).rejects.toMatchObject(QUOTA_EXCEEDED);
  return count;
}

it("storage that is full of schedules stays within its limit, and drains", async () => {
  const { client, logged, expectWithinLimit } = await start();
  const [sender, at] = [client.createSender("events"), new Date(Date.now() + 5_000)];
  const count = await fill((index) => sender.scheduleMessages({ body, messageId: `${index}` }, at));
  await logged("due messages wait until their copies fit");
  const drain = async (name: string) => {
    const receiver = client.createReceiver("events", name, { receiveMode: "receiveAndDelete" });
    const ids = new Set<unknown>();
    for (let index = 0; index < count; index++) {
      await expectWithinLimit();
      ids.add((await receiveOne(receiver)).messageId);
    }
    expect(ids.size).toBe(count);
  };
  await Promise.all(SUBSCRIPTIONS.map(drain));
});

it("a schedule whose copies could never fit is refused", async () => {
  const { client } = await start();
  const scheduling = client.createSender("events").scheduleMessages({ body: Buffer.alloc(900_000) }, new Date());
  await expect(scheduling).rejects.toThrow("too full for the copies of a scheduled message");
});

it("a due message that later subscriptions have made too large blocks nothing, and follows when they are deleted", async () => {
  const { client, admin, logged } = await start();
  const sender = client.createSender("events");
  await sender.scheduleMessages({ body: Buffer.alloc(700_000), messageId: "large" }, new Date(Date.now() + 5_000));
  await admin.createSubscription("events", "late");
  await logged("receive messages, delete subscriptions, or raise the storage limit");
  await sender.sendMessages({ body: "", messageId: "sent" });
  await sender.scheduleMessages({ body: "", messageId: "small" }, new Date());
  const receiver = client.createReceiver("events", "a", { receiveMode: "receiveAndDelete" });
  for (const messageId of ["sent", "small"]) expect(await receiveOne(receiver)).toMatchObject({ messageId });
  await admin.deleteSubscription("events", "late");
  expect((await receiveOne(receiver)).messageId).toBe("large");
});

it("full storage refuses a session state that grows, and takes any other", async () => {
  const { client, expectWithinLimit } = await start();
  const state = "x".repeat(body.length);
  const first = await client.acceptSession("carts", "first");
  await first.setSessionState(state);
  await fill(async (index) => (await client.acceptSession("carts", `${index}`)).setSessionState(state));
  await expectWithinLimit();
  await expect(first.setSessionState(state + state)).rejects.toMatchObject(QUOTA_EXCEEDED);
  await first.setSessionState(state.toUpperCase());
  expect(await first.getSessionState()).toBe(state.toUpperCase());
});

it("in full storage, dead letters that would fan out stay in their dead-letter queue", async () => {
  const { client, expectWithinLimit } = await start();
  const [sender, receiver] = [client.createSender("jobs"), client.createReceiver("jobs")];
  await fill(() => sender.sendMessages({ body }));
  for (let index = 0; index < 5; index++) await receiver.deadLetterMessage(await receiveOne(receiver));
  await expectWithinLimit();
  expect(await client.createReceiver("jobs", { subQueueType: "deadLetter" }).peekMessages(1)).toHaveLength(1);
});

it("a backlog that is forwarded to a topic stops at the limit", async () => {
  const { client, admin, logged, expectWithinLimit } = await start();
  const sender = client.createSender("jobs");
  for (let index = 0; index < 20; index++) await sender.sendMessages({ body });
  await admin.updateQueue({ ...(await admin.getQueue("jobs")), forwardTo: "events" });
  await logged("the stream is full");
  await expectWithinLimit();
});
