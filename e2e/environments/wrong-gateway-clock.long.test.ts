// The gateway's wall clock differs from NATS's, or is set forwards or back while it runs.

import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import rhea from "rhea";
import { afterEach, describe, expect, it, vi } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { publish } from "../harness/amqplib/logins.ts";
import { openChannel } from "../harness/faults/stage.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { BIN, startGateway } from "../harness/gateways/gateway.ts";
import { releaseAll } from "../harness/owned.ts";
import { PATIENCE } from "../harness/patience.ts";
import { connectTo, openSender, send } from "../harness/rhea/links.ts";
import { connect, connectionString, entityFile, receiveOne, startNamespace } from "../harness/servicebus/namespace.ts";

const HALF_HOUR_MS = 1_800_000;

function shiftClock(offsetMs: number): void {
  const { now } = Date;
  vi.spyOn(Date, "now").mockImplementation(() => now() + offsetMs);
}

afterEach(async () => {
  vi.restoreAllMocks();
  await releaseAll();
});

it("a jump of the clock does not count as a queue's idle time", async () => {
  const gateway = await bootGateway();
  const channel = await openChannel(gateway.url);
  await channel.assertQueue("work", { expires: 600_000 });
  await publish(channel, "", "work", "kept");
  shiftClock(HALF_HOUR_MS);
  await sleep(500);
  vi.restoreAllMocks();
  expect(await drain(channel, "work")).toEqual(["kept"]);
  await gateway.stop();
});

it("a message expires soon after a slow clock was corrected", async () => {
  const gateway = await bootGateway();
  const channel = await openChannel(gateway.url);
  await channel.assertQueue("dead");
  await channel.assertQueue("work", { messageTtl: 1_000, deadLetterExchange: "", deadLetterRoutingKey: "dead" });
  shiftClock(-HALF_HOUR_MS);
  await publish(channel, "", "work", "expired");
  await sleep(1_500);
  vi.restoreAllMocks();
  await expect.poll(() => drain(channel, "dead")).toEqual(["expired"]);
  await gateway.stop();
});

it.for([HALF_HOUR_MS, -HALF_HOUR_MS])(
  "a jump of the clock by %i ms neither ends nor extends a lock",
  async (offsetMs) => {
    const Properties = { RequiresSession: true, LockDuration: "PT3S" };
    const gateway = await startNamespace([{ Name: "jobs", Properties }]);
    const client = connect(connectionString(gateway.port));
    await client.createSender("jobs").sendMessages({ sessionId: "a", body: "job" });
    const session = await client.acceptSession("jobs", "a", { maxAutoLockRenewalDurationInMs: 0 });
    const message = await receiveOne(session);
    shiftClock(offsetMs);
    await session.renewSessionLock();
    await session.completeMessage(message);
    vi.restoreAllMocks();
    await session.setSessionState("still locked");
    await sleep(3_500);
    await expect(session.setSessionState("lock lost")).rejects.toMatchObject({ code: "SessionLockLost" });
    await client.close();
    await gateway.stop();
  },
);

describe.for([
  ["ahead of", HALF_HOUR_MS],
  ["behind", -HALF_HOUR_MS],
] as const)("a gateway whose clock is half an hour %s NATS's", ([, offsetMs]) => {
  it("expires, delays and locks by NATS's clock, and reports the difference", async () => {
    const shift = `const { now } = Date; Date.now = () => now() + ${offsetMs};
      Object.defineProperty(performance, "timeOrigin", { value: performance.timeOrigin + ${offsetMs} });`;
    const gateway = await startGateway({
      program: [process.execPath, "--import", `data:text/javascript,${encodeURIComponent(shift)}`, BIN],
      args: ["--profile", "rabbitmq"],
      env: { AMQP_SERVICEBUS_CONFIG: entityFile(["kept", "expiring", "scheduled"].map((Name) => ({ Name }))) },
    });
    const channel = await openChannel(gateway.url);
    const sdk = connect(connectionString(gateway.port));
    const sdkTexts = async (entity: string): Promise<unknown[]> => {
      const receiver = sdk.createReceiver(entity, { receiveMode: "receiveAndDelete" });
      const messages = await receiver.receiveMessages(1, { maxWaitTimeInMs: 500 });
      await receiver.close();
      return messages.map(({ body }) => body);
    };
    const startedAt = Date.now();
    /** The message arrives, and not before its delay of three seconds. The gateway knows NATS's clock only roughly. */
    const expectLater = async (take: () => Promise<unknown[]>): Promise<void> => {
      await expect.poll(take, { interval: 250 }).toEqual(["m"]);
      expect(Date.now() - startedAt).toBeGreaterThan(2_000);
    };
    const members: Record<string, () => Promise<void>> = {
      "a queue's time to live": async () => {
        await channel.assertQueue("lasting", { messageTtl: 60_000 });
        await publish(channel, "", "lasting", "m");
        expect(await drain(channel, "lasting")).toEqual(["m"]);
      },
      "a message's expiration": async () => {
        await channel.assertQueue("dead");
        await channel.assertQueue("work", { deadLetterExchange: "", deadLetterRoutingKey: "dead" });
        channel.sendToQueue("work", Buffer.from("m"), { expiration: 3_000 });
        await expectLater(() => drain(channel, "dead"));
      },
      "a delayed exchange": async () => {
        await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
        await channel.assertQueue("delayed");
        await channel.bindQueue("delayed", "later", "");
        channel.publish("later", "", Buffer.from("m"), { headers: { "x-delay": 3_000 } });
        await expectLater(() => drain(channel, "delayed"));
      },
      "an AMQP 1.0 delivery time": async () => {
        await channel.assertQueue("timed");
        const sender = await openSender(await connectTo(gateway.port), "/queues/timed");
        const annotations = { "x-opt-delivery-time": Date.now() + 3_000 };
        await send(sender, { body: rhea.message.data_section(Buffer.from("m")), message_annotations: annotations });
        await expectLater(() => drain(channel, "timed"));
      },
      "a stream's offset by age": async () => {
        const reader = await openChannel(gateway.url);
        await reader.assertQueue("log", { arguments: { "x-queue-type": "stream" } });
        await publish(reader, "", "log", "old");
        await sleep(4_000);
        const recentAt = Date.now();
        await publish(reader, "", "log", "recent");
        const texts: string[] = [];
        await reader.prefetch(10);
        await reader.consume("log", (message) => texts.push(String(message?.content)), {
          arguments: { "x-stream-offset": "3s" },
        });
        // On a busy machine, the recent message may be too old by now.
        const mayBeOld = Date.now() - recentAt > 2_000;
        await publish(reader, "", "log", "last");
        await expect.poll(() => texts).toContain("last");
        expect(texts).toEqual(mayBeOld && texts.length === 1 ? ["last"] : ["recent", "last"]);
      },
      "a Service Bus time to live and lock": async () => {
        await sdk.createSender("kept").sendMessages({ body: "m", timeToLive: 600_000 });
        const receiver = sdk.createReceiver("kept", { maxAutoLockRenewalDurationInMs: 0 });
        const [message] = await receiver.receiveMessages(1, { maxWaitTimeInMs: PATIENCE });
        const ends = [message?.lockedUntilUtc, message && (await receiver.renewMessageLock(message))];
        for (const end of ends) expect(Math.abs(Number(end) - Date.now() - 60_000)).toBeLessThan(30_000);
      },
      "a Service Bus expiry": async () => {
        await sdk.createSender("expiring").sendMessages({ body: "m", timeToLive: 1_000 });
        await sleep(1_500);
        expect(await sdkTexts("expiring")).toEqual([]);
      },
      "a Service Bus schedule": async () => {
        await sdk.createSender("scheduled").scheduleMessages({ body: "m" }, new Date(Date.now() + 4_000));
        await expectLater(() => sdkTexts("scheduled"));
      },
      "the status": async () => {
        const status = (): Promise<string> =>
          promisify(execFile)(process.execPath, [BIN, "status", "--nats-url", gateway.natsUrl]).then(
            ({ stdout }) => stdout,
            ({ stdout }) => stdout,
          );
        await sleep(5_000);
        await expect.poll(status).toMatch(`clock ${offsetMs > 0 ? "ahead" : "behind"} on`);
      },
    };
    const failures = await Promise.all(
      Object.entries(members).map(([name, run]) => run().catch((error: unknown) => `${name}: ${error}`)),
    );
    expect(failures.filter((failure) => failure !== undefined)).toEqual([]);
    await sdk.close();
    await gateway.stop();
  });
});
