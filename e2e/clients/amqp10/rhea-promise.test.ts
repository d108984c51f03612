// rhea-promise, unchanged: what Microsoft's clients and others build upon.
import { AwaitableSender, Connection, type EventContext, ReceiverEvents } from "rhea-promise";
import { expect, it } from "vitest";
import { openChannel, queueName, until } from "../../harness/amqplib/session.ts";
import { target } from "../../harness/gateways/target.ts";

it("awaits what it sends, receives it, and learns why a link is refused", async () => {
  const [channel, queue, { host, port }] = [await openChannel(), queueName(), target()];
  await channel.assertQueue(queue);
  const login = { host, port, username: "guest", password: "guest", reconnect: false } as const;
  const connection = new Connection({ ...login, transport: "tcp" });
  await connection.open();
  const sender = await connection.createAwaitableSender({ target: { address: `/queues/${queue}` } });
  expect(sender).toBeInstanceOf(AwaitableSender);
  const deliveries = await Promise.all(["1", "2", "3"].map((body) => sender.send({ body })));
  expect(deliveries.every(({ remote_settled }) => remote_settled)).toBe(true);

  const bodies: unknown[] = [];
  const receiver = await connection.createReceiver({
    source: { address: queue },
    onMessage: ({ message }: EventContext) => bodies.push(message?.body),
    onError: () => undefined,
  });
  expect(receiver.listenerCount(ReceiverEvents.message)).toBe(1);
  await until(() => bodies.length === 3);
  expect(bodies).toEqual(["1", "2", "3"]);

  const refused = new Promise((resolve, reject) => {
    const onError = (context: EventContext): void => resolve(context.receiver?.error);
    const options = { source: { address: "missing" }, onMessage: () => undefined, onError };
    connection.createReceiver(options).catch(reject);
  });
  expect(await refused).toMatchObject({ condition: "amqp:not-found" });
  await connection.close();
});
