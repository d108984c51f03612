// tx.select, tx.commit and tx.rollback, with a client library that has them.
import { Connection } from "rabbitmq-client";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";

const { gateway, open } = twoGateways(bootGateway);

async function begin(queue: string, isSelected = true) {
  const connection = new Connection(gateway(1).url).on("error", () => undefined);
  onTestFinished(() => connection.unsafeDestroy());
  const tx = await connection.acquire();
  const observer = await open();
  await observer.assertQueue(queue);
  if (isSelected) await tx.txSelect();
  return { tx, observer };
}

it("stores 5,000 publishes in order at the commit, and none that was rolled back", async () => {
  const { tx, observer } = await begin("many");
  await tx.basicPublish("many", "rolled back");
  await tx.txRollback();
  const sent = Array.from({ length: 5_000 }, (_, n) => `${n}`);
  await Promise.all(sent.map((body) => tx.basicPublish("many", body)));
  expect(await tx.queueDeclare({ queue: "many", passive: true })).toMatchObject({ messageCount: 0 });
  await tx.txCommit();
  expect(await observer.checkQueue("many")).toMatchObject({ messageCount: 5_000 });
  const received: string[] = [];
  await observer.consume("many", (message) => received.push(`${message?.content}`), { noAck: true });
  await expect.poll(() => received).toEqual(sent);
});

it("leaves deliveries unacknowledged at a rollback, and requeues uncommitted ones at the close", async () => {
  const { tx, observer } = await begin("acks");
  for (const text of ["a", "b", "c"]) {
    await publish(observer, "", "acks", text);
    await tx.basicGet({ queue: "acks" });
  }
  tx.basicAck({ deliveryTag: 3, multiple: true });
  await tx.txRollback();
  expect(await drain(observer, "acks")).toEqual([]);
  tx.basicNack({ deliveryTag: 1, requeue: true });
  tx.basicAck({ deliveryTag: 2, multiple: true });
  await tx.txCommit();
  tx.basicAck({ deliveryTag: 3 });
  await tx.close();
  expect(await drain(observer, "acks")).toEqual(["a", "c"]);
});

it("returns an unroutable message at the commit, and stores nothing before a publish to a missing exchange", async () => {
  const { tx, observer } = await begin("faults");
  const returned: unknown[] = [];
  tx.on("basic.return", ({ body }) => returned.push(body));
  await tx.basicPublish({ routingKey: "nowhere", mandatory: true }, "back");
  await tx.txCommit();
  await expect.poll(() => returned).toEqual(["back"]);
  void tx.basicPublish("faults", "first");
  void tx.basicPublish({ exchange: "missing" }, "second");
  await expect(tx.txCommit()).rejects.toThrow();
  expect(await drain(observer, "faults")).toEqual([]);
});

it("refuses a commit without a select, and transactions beside confirms", async () => {
  await expect((await begin("modes", false)).tx.txCommit()).rejects.toThrow(/not transactional/);
  await expect((await begin("modes")).tx.confirmSelect()).rejects.toThrow(/from tx to confirm/);
  const { tx } = await begin("modes", false);
  await tx.confirmSelect();
  await expect(tx.txSelect()).rejects.toThrow(/from confirm to tx/);
});
