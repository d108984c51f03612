// A gateway is killed while AMQP 1.0 clients send to it and receive from it, and another one goes on with the same
// queue.
import type { Connection } from "rhea";
import { afterAll, expect, it } from "vitest";
import { login } from "../../harness/amqplib/logins.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { connectTo, openReceiver, openSender, textOf } from "../../harness/rhea/links.ts";

afterAll(releaseAll);

const MESSAGES = 3_000;

/** Sends numbers for as long as the connection stands; resolves to those that were accepted. */
async function publish(connection: Connection, queue: string, accepted: Set<string>): Promise<void> {
  const sender = await openSender(connection, queue);
  const sent = new Map<unknown, string>();
  let next = 0;
  const more = (): void => {
    while (next < MESSAGES && sender.sendable()) {
      const text = `${next++}`;
      sent.set(sender.send({ body: text }), text);
    }
  };
  sender.on("accepted", ({ delivery }) => {
    accepted.add(sent.get(delivery) ?? "");
    more();
  });
  sender.on("sendable", more);
  more();
}

it("what was accepted is received, and what a dead client held comes to another one", async () => {
  const nats = await startNats();
  const env = { NATS_URL: nats.url };
  const [first, second] = [await startGateway({ env }), await startGateway({ env })];
  const channel = await (await login(second.port, { user: "guest", password: "guest" })).createChannel();
  await channel.assertQueue("q", { durable: true });

  const accepted = new Set<string>();
  await publish(await connectTo(first.port), "q", accepted);
  // Settles every other message, and holds the rest.
  const settled = new Set<string>();
  const held = await openReceiver(await connectTo(first.port), { source: "q", autoaccept: false, credit_window: 500 });
  held.receiver.on("message", ({ message, delivery }) => {
    const text = textOf(message?.body);
    if (Number(text) % 2 !== 0) return;
    delivery?.accept();
    settled.add(text);
  });
  await until(() => accepted.size > MESSAGES / 2 && settled.size > 100);
  await first.kill("SIGKILL");

  const rest = await openReceiver(await connectTo(second.port), { source: "q" });
  const received = (): Set<string> => new Set([...settled, ...rest.texts]);
  await until(() => [...accepted].every((text) => received().has(text)));
  // What the dead client held is there, and counted: it may have been what killed it.
  const again = rest.messages.filter(({ body }) => held.texts.includes(textOf(body)));
  expect(again.length).toBeGreaterThan(0);
  expect(again.every(({ delivery_count }) => (delivery_count ?? 0) > 0)).toBe(true);
});
