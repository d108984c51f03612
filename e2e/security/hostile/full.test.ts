// Expired messages whose dead letters find no room: the queue can still be purged, which is what makes room.
import { connect } from "@nats-io/transport-node";
import { afterAll, expect, it } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { releaseAll } from "../../harness/owned.ts";
import { PATIENCE, until } from "../../harness/patience.ts";
import { AmqpSocket } from "../../harness/socket.ts";

afterAll(releaseAll);

/** Gateways leave a reserve for dead letters, which only a NATS client can fill. */
async function fillReserve(servers: string, queue: string): Promise<void> {
  const nats = await connect({ servers });
  for (const size of [400_000, 10_000, 100]) {
    while (
      !(await nats.request(`amqp._.${queue}`, Buffer.alloc(size), { timeout: PATIENCE })).string().includes('"error"')
    );
  }
  await nats.close();
}

it("a full stream of expired messages can be purged", async () => {
  const gateway = await bootGateway({ env: { AMQP_STREAM_MAX_BYTES: "4194304" } });
  const socket = await AmqpSocket.open({ host: "127.0.0.1", port: gateway.port }, { capabilities: {} });
  await socket.channel(1);
  socket.send(1, "confirm.select", {});
  await socket.expect("confirm.select-ok");
  const text = (value: string) => ({ type: "longstr", value }) as const;
  const args = [
    ["x-dead-letter-exchange", text("")],
    ["x-dead-letter-routing-key", text("letters")],
    ["x-message-ttl", { type: "int32", value: 1_000 }],
  ] as const;
  socket.send(1, "queue.declare", { queue: "letters", durable: true });
  await socket.expect("queue.declare-ok");
  socket.send(1, "queue.declare", { queue: "full", durable: true, arguments: args });
  await socket.expect("queue.declare-ok");
  await fillReserve(gateway.natsUrl, "full");
  await until(() => gateway.lines.some(({ msg }) => msg.startsWith("a dead letter was not")));
  socket.send(1, "queue.purge", { queue: "full" });
  await socket.expect("queue.purge-ok");
  await until(async () => {
    socket.publish(1, { routingKey: "letters" }, Buffer.alloc(400_000));
    const answer = await socket.next();
    return answer.kind === "method" && answer.method.name === "basic.ack";
  });
});

it("a consumer that rejects while there is no room for dead letters is given a limited number", async () => {
  const gateway = await bootGateway({ env: { AMQP_STREAM_MAX_BYTES: "4194304" } });
  const socket = await AmqpSocket.open({ host: "127.0.0.1", port: gateway.port }, { capabilities: {} });
  await socket.channel(1);
  const text = (value: string) => ({ type: "longstr", value }) as const;
  const args = [
    ["x-dead-letter-exchange", text("")],
    ["x-dead-letter-routing-key", text("letters")],
  ] as const;
  for (const [queue, table] of [
    ["letters", []],
    ["other", []],
    ["rejected", args],
  ] as const) {
    socket.send(1, "queue.declare", { queue, durable: true, arguments: table });
    await socket.expect("queue.declare-ok");
  }
  socket.send(1, "confirm.select", {});
  await socket.expect("confirm.select-ok");
  const publish = async (queue: string, size: number): Promise<boolean> => {
    socket.publish(1, { routingKey: queue }, Buffer.alloc(size));
    const answer = await socket.next();
    return answer.kind === "method" && answer.method.name === "basic.ack";
  };
  const MESSAGES = 4_000;
  for (let sent = 0; sent < MESSAGES; sent++) await publish("rejected", 10);
  await fillReserve(gateway.natsUrl, "other");
  socket.send(1, "basic.qos", { prefetchCount: 500 });
  await socket.expect("basic.qos-ok");
  socket.send(1, "basic.consume", { queue: "rejected", consumerTag: "t" });
  await socket.expect("basic.consume-ok");
  let delivered = 0;
  for (let isIdle = false; !isIdle;) {
    const before = delivered;
    for (const received of await socket.collect(1_000)) {
      if (received.kind !== "method" || received.method.name !== "basic.deliver") continue;
      const { deliveryTag } = received.method.fields;
      socket.send(1, "basic.reject", { deliveryTag, requeue: false });
      delivered++;
    }
    isIdle = delivered === before && delivered > 0;
  }
  expect(delivered).toBeLessThan(2_000);
  const warnings = () =>
    gateway.lines.filter(({ level, msg }) => level === "warn" && msg.startsWith("a dead letter was not")).length;
  await until(() => warnings() > 0);
  expect(warnings()).toBeLessThan(10);
  socket.send(1, "queue.purge", { queue: "other" });
  // That makes room: it is given more, perhaps before it is told.
  for (let isPurged = false, goesOn = false; !(isPurged && goesOn);) {
    const received = await socket.next();
    if (received.kind !== "method") continue;
    isPurged ||= received.method.name === "queue.purge-ok";
    goesOn ||= received.method.name === "basic.deliver";
  }
});
