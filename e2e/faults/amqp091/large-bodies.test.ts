// The gateway frees a large body at its acknowledgement. A requeued body may still be in the output of an earlier consumer.
import { randomBytes } from "node:crypto";
import { describe, expect, it, onTestFinished } from "vitest";
import { AmqpSocket } from "../../harness/socket.ts";
import { channelOn, consume, gateway } from "../environments/site.ts";

/** Together they exceed the buffers of a socket. */
const MESSAGES = 40;
const BODY = randomBytes(500_000);

describe.each(["hip", "rabbitmq"])("profile %s", (profile) => {
  it("a slow reader receives whole bodies that another consumer has acknowledged meanwhile", async () => {
    const { port } = await gateway({ AMQP_PROFILE: profile });
    const channel = await channelOn({ port });
    await channel.assertQueue("q");
    for (let sent = 0; sent < MESSAGES; sent++) channel.sendToQueue("q", BODY);
    await channel.waitForConfirms();

    const slow = await AmqpSocket.open({ host: "127.0.0.1", port });
    onTestFinished(() => slow.destroy());
    await slow.channel();
    slow.pause();
    slow.send(1, "basic.consume", { queue: "q", nowait: true });
    let before = MESSAGES;
    const hasStalled = async () => {
      const { messageCount } = await channel.checkQueue("q");
      const isSame = messageCount < MESSAGES && messageCount === before;
      before = messageCount;
      return isSame;
    };
    await expect.poll(hasStalled, { interval: 200 }).toBe(true);
    slow.send(1, "channel.close", {});
    await consume(channel, "q", MESSAGES);

    slow.resume();
    for (let left = MESSAGES - before; left > 0; left--) {
      await slow.expect("basic.deliver");
      expect((await slow.expectContent()).body.equals(BODY)).toBe(true);
    }
  });
});
