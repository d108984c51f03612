// What RabbitMQ 4.3 does over AMQP 1.0 beyond the standard, under the RabbitMQ profile.
import { once } from "node:events";
import type { EventContext } from "rhea";
import { expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { openConfirmChannel, queueName } from "../harness/amqplib/session.ts";
import { ownTarget } from "../harness/gateways/target.ts";
import { connect10, openReceiver, openSender, send } from "../harness/rhea/session.ts";

ownTarget({ AMQP_PROFILE: "rabbitmq", AMQP_USER: "guest:guest" });

async function declare(args: object = {}): Promise<string> {
  return (await (await openConfirmChannel()).assertQueue(queueName(), { arguments: args })).queue;
}

it("a rejection names the full queue and the reason", async () => {
  const queue = await declare({ "x-max-length": 1, "x-overflow": "reject-publish" });
  const sender = await openSender(await connect10(), `/queues/${queue}`);
  await send(sender, { body: "fits" });
  sender.send({ body: "too many" });
  const [{ delivery }] = (await once(sender, "rejected")) as [EventContext];
  expect(delivery?.remote_state?.error).toMatchObject({
    condition: "amqp:resource-limit-exceeded",
    info: { queue, reason: "maxlen" },
  });
});

it("a link to a deleted queue ends without a description", async () => {
  const queue = await declare();
  const sender = await openSender(await connect10(), `/queues/${queue}`);
  await (await openConfirmChannel()).deleteQueue(queue);
  sender.send({ body: "late" });
  await once(sender, "sender_error");
  const { condition, description } = sender.error as { condition: string; description?: string };
  expect([condition, description]).toEqual(["amqp:resource-deleted", null]);
});

it("serves the links of the .NET client, whose termini both have the address and an unknown expiry policy", async () => {
  const [connection, queue] = [await connect10(), await declare()];
  const address = `/queues/${queue}`;
  const termini = {
    source: { address, expiry_policy: "LINK_DETACH" },
    target: { address, expiry_policy: "SESSION_END" },
  };
  const sender = connection.open_sender({ ...termini, snd_settle_mode: 0 });
  await once(sender, "sendable");
  expect(await send(sender, { body: "m" })).toBe("accepted");
  // Its consumer of settled messages also asks for the second receiver settle mode.
  const { messages } = await openReceiver(connection, { ...termini, snd_settle_mode: 1, rcv_settle_mode: 1 });
  await expect.poll(() => messages.map(({ body }) => body)).toEqual(["m"]);
  connection.close();
  await once(connection, "connection_close");
  expect(await drain(await openConfirmChannel(), queue)).toEqual([]);
});
