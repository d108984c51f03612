// Deliveries share the memory of a large body. The acknowledgement of one must not affect any other.
import { randomBytes } from "node:crypto";
import { describe, expect, it, onTestFinished } from "vitest";
import { connectTo, openReceiver } from "../../harness/rhea/links.ts";
import { channelOn, consume, gateway } from "../../harness/sites/site.ts";
import { AmqpSocket } from "../../harness/socket.ts";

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

  it.for(["AMQP 0-9-1", "AMQP 1.0"])(
    "%s: a slow reader keeps the bodies that came from the owner together with others",
    async (protocol) => {
      const owner = await gateway({ AMQP_PROFILE: profile });
      const { port } = await gateway({ AMQP_PROFILE: profile, NATS_URL: owner.natsUrl });
      const channel = await channelOn(owner);
      await channel.assertQueue("q");
      const count = 400;
      const body = BODY.subarray(0, 70_000);
      // This consumer keeps the queue at its owner.
      await channel.prefetch(1);
      await channel.consume("q", () => undefined);

      const slow = await AmqpSocket.open({ host: "127.0.0.1", port });
      onTestFinished(() => slow.destroy());
      await slow.channel();
      slow.send(1, "basic.qos", { prefetchCount: count / 4 });
      await slow.expect("basic.qos-ok");
      slow.send(1, "basic.consume", { queue: "q", consumerTag: "slow" });
      await slow.expect("basic.consume-ok");
      slow.pause();
      const bodies: Buffer[] = [];
      if (protocol === "AMQP 1.0") {
        const { receiver } = await openReceiver(await connectTo(port), { source: "/queues/q", credit_window: 20 });
        receiver.on("message", ({ message }) => bodies.push(message.body.content));
      } else {
        const fast = await channelOn({ port });
        await fast.consume("q", (message) => {
          if (message === null) return;
          bodies.push(message.content);
          fast.ack(message);
        });
      }
      for (let sent = 0; sent < count; sent++) channel.sendToQueue("q", body);
      await expect.poll(() => bodies.length).toBeGreaterThan(count / 2);
      slow.resume();
      slow.send(1, "basic.cancel", { consumerTag: "slow" });
      for (
        let next = await slow.next();
        next.kind === "method" && next.method.name === "basic.deliver";
        next = await slow.next()
      )
        bodies.push((await slow.expectContent()).body);
      await expect.poll(() => bodies.length).toBe(count - 1);
      expect(bodies.filter((each) => !each.equals(body)).length).toBe(0);
    },
  );
});
