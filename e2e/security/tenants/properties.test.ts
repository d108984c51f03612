// All virtual hosts of a process share the code that encodes properties, and its caches.
import { encodeMessage } from "@amqp/codec10";
import { connect } from "amqplib";
import { expect, it } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { connectTo, openReceiver, openSender } from "../../harness/rhea/links.ts";

it.for([
  ["hip", "classic"],
  ["rabbitmq", "classic"],
  ["rabbitmq", "stream"],
] as const)("a message never gets the properties of an earlier, large one (%s, %s)", async ([profile, type]) => {
  const gateway = await bootGateway({ env: { AMQP_PROFILE: profile, AMQP_VHOSTS: "shop" } });
  const pass = async (vhost: string, message: Uint8Array) => {
    const queue = crypto.randomUUID();
    const declaring = await connect(`${gateway.url}/${encodeURIComponent(vhost)}`);
    await (await declaring.createChannel()).assertQueue(queue, { arguments: { "x-queue-type": type } });
    await declaring.close();
    const connection = await connectTo(gateway.port, { hostname: `vhost:${vhost}` });
    const { messages } = await openReceiver(connection, `/queues/${queue}`);
    const sender = await openSender(connection, `/queues/${queue}`);
    const delivery = sender.send(Buffer.from(message), undefined, 0);
    await expect.poll(() => delivery.remote_settled && messages.length).toBe(1);
    return messages[0];
  };
  const large = encodeMessage({
    properties: { messageId: "secret" },
    body: { type: "amqp-value", value: Buffer.alloc(300_000) },
  });
  const bare = encodeMessage({ body: { type: "amqp-value", value: ["1", "2"] } });
  for (const vhost of ["shop", "/"]) {
    await pass("/", large);
    const received = await pass(vhost, bare);
    expect({ id: received?.message_id, body: received?.body }).toEqual({ id: undefined, body: ["1", "2"] });
  }
});
