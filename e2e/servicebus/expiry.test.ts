// Messages expire although nobody receives, on two gateways that both look for them.
import type { ServiceBusReceivedMessage } from "@azure/service-bus";
import { expect, it } from "vitest";
import { startNats } from "../harness/nats/server.ts";
import { until } from "../harness/patience.ts";
import { openBusGateway } from "../harness/servicebus/bus-gateway.ts";
import { connect } from "../harness/servicebus/namespace.ts";

const DEAD = { DeadLetteringOnMessageExpiration: "true", LockDuration: "PT5M" };
const SHORT = { timeToLive: 1 };

it("dead-letters, forwards or drops each once, and leaves locked and deferred messages alone", async () => {
  const { url } = await startNats();
  const [one, other] = [await openBusGateway(url), await openBusGateway(url)];
  const { administration } = one;
  const queues = {
    // As in Azure, a forwarded message keeps its time to live. It expires again here, and is kept as a dead letter.
    work: DEAD,
    retry: { ...DEAD, ForwardDeadLetteredMessagesTo: "work" },
    dropped: {},
    sessions: { ...DEAD, RequiresSession: "true" },
    held: { ...DEAD, DefaultMessageTimeToLive: "PT5S" },
    "held-session": { ...DEAD, DefaultMessageTimeToLive: "PT5S", RequiresSession: "true" },
  };
  for (const [name, properties] of Object.entries(queues)) await administration.create("queue", name, properties);
  const client = connect(other.connection);
  await client.createSender("held").sendMessages([{ body: "deferred" }, { body: "locked" }, { body: "free" }]);
  const receiver = client.createReceiver("held");
  const receive = async (): Promise<ServiceBusReceivedMessage> =>
    (await receiver.receiveMessages(1))[0] as ServiceBusReceivedMessage;
  await receiver.deferMessage(await receive());
  const locked = await receive();
  await client.createSender("held-session").sendMessages(["a", "b"].map((sessionId) => ({ body: "x", sessionId })));
  await (await client.acceptSession("held-session", "a")).receiveMessages(1);
  // The first message of the queue lives on.
  await client.createSender("retry").sendMessages([{ body: "stays" }, ...Array(120).fill({ body: "due", ...SHORT })]);
  await client.createSender("dropped").sendMessages({ body: "x", ...SHORT });
  await client.createSender("sessions").sendMessages({ body: "x", sessionId: "a", ...SHORT });
  const counts = (...names: string[]): Promise<number[][]> =>
    Promise.all(
      names.map((name) => administration.counts(name).then(({ active, deadLetter }) => [active, deadLetter])),
    );
  await expect
    .poll(() => counts("retry", "work", "dropped", "sessions"))
    .toEqual([
      [1, 0],
      [0, 120],
      [0, 0],
      [0, 1],
    ]);

  await expect
    .poll(() => counts("held", "held-session"))
    .toEqual([
      [2, 1],
      [1, 1],
    ]);
  await receiver.completeMessage(locked);
  expect((await receiver.peekMessages(10)).map(({ body }) => body)).toEqual(["deferred"]);
  expect(await counts("work", "held")).toEqual([
    [0, 120],
    [1, 1],
  ]);
  await client.close();
});

it("makes room in a topic whose subscription nobody reads, before a sender is refused", async () => {
  const { administration, connection } = await openBusGateway((await startNats()).url);
  await administration.create("topic", "full", { MaxSizeInMegabytes: "1" });
  await administration.create("subscription", "full/Subscriptions/unread", { DefaultMessageTimeToLive: "PT5S" });
  const client = connect(connection);
  const send = (): Promise<void> => client.createSender("full").sendMessages({ body: Buffer.alloc(600_000) });
  await send();
  const sentAt = Date.now();
  await expect(send()).rejects.toMatchObject({ code: "QuotaExceeded" });
  await until(() => Date.now() > sentAt + 6_200);
  // A busy machine may take longer for the removal than a sender waits.
  await expect.poll(() => send().then(() => "sent", String)).toBe("sent");
  await client.close();
});
