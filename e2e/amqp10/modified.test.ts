// The annotations of the outcome `modified`, in later deliveries and in dead letters.
import { type Entries, fields, lookup } from "@amqp/codec10";
import { expect, it, onTestFinished } from "vitest";
import { exchangeName, openChannel, queueName, until } from "../harness/amqplib/session.ts";
import { hasProfile } from "../harness/gateways/reference.ts";
import { target } from "../harness/gateways/target.ts";
import { type Taken, Transactor } from "../harness/transactor.ts";

async function connect(): Promise<Transactor> {
  const client = await Transactor.connect(target().port);
  onTestFinished(() => client.destroy());
  return client;
}

function annotation({ message }: Taken, name: string): unknown {
  return lookup(message.messageAnnotations, name);
}

function modify({ delivery }: Taken, messageAnnotations: Entries, undeliverableHere: boolean = false): void {
  delivery.settle({ type: "modified", deliveryFailed: true, undeliverableHere, messageAnnotations });
}

it.each(["1.0", "0-9-1"])("are merged into a message of AMQP %s, in its own queue only", async (protocol) => {
  const [channel, client] = [await openChannel(), await connect()];
  const [exchange, work, other, dead] = [exchangeName(), queueName(), queueName(), queueName()];
  await channel.assertExchange(exchange, "fanout");
  await channel.assertQueue(dead);
  for (const queue of [work, other]) {
    await channel.assertQueue(queue, { deadLetterExchange: "", deadLetterRoutingKey: dead });
    await channel.bindQueue(queue, exchange, "");
  }
  const [headers, body] = [{ "x-opt-kept": "0", "x-opt-step": "0" }, Buffer.from("job")];
  if (protocol === "1.0") await client.request(exchange, { messageAnnotations: fields(headers), body });
  else channel.publish(exchange, "", body, { headers });
  const link = await client.receiver(work, 9);
  // Only the profile has room for it.
  const large = "x".repeat(50_000);
  modify(await client.take(link), fields({ "x-opt-step": "1" }));
  modify(await client.take(link), fields({ "x-opt-oversized": large }));
  const again = await client.take(link);
  expect([
    again.text,
    again.deliveryCount,
    annotation(again, "x-opt-step"),
    annotation(again, "x-opt-oversized"),
  ]).toEqual(["job", 2, "1", hasProfile() ? large : undefined]);
  modify(again, fields({ "x-opt-reason": "broken" }), true);
  const letter = await until(() => channel.get(dead));
  expect(letter.content).toEqual(body);
  expect(letter.properties.headers).toMatchObject({ "x-opt-kept": "0", "x-opt-step": "1", "x-opt-reason": "broken" });
  channel.nack(await until(() => channel.get(other)));
  expect((await until(() => channel.get(other))).properties.headers).toEqual(headers);
});

it("apply when their transaction commits, and not after a rollback", async () => {
  const [{ queue }, client] = [await (await openChannel()).assertQueue(queueName()), await connect()];
  await client.request(queue, { body: Buffer.from("job") });
  const link = await client.receiver(queue, 9);
  for (const [name, fail] of [
    ["x-opt-undone", true],
    ["x-opt-done", false],
  ] as const) {
    const [txnId, { delivery }] = [await client.declare(), await client.take(link)];
    delivery.settle({
      type: "transactional-state",
      txnId,
      outcome: { type: "modified", messageAnnotations: fields({ [name]: true }) },
    });
    await client.discharge(txnId, fail);
  }
  const route = { "x-exchange": "", "x-routing-key": queue };
  expect((await client.take(link)).message.messageAnnotations).toEqual(fields({ "x-opt-done": true, ...route }));
});
