// A gateway whose event loop stalls loses its lease, and holds its deliveries back until it has a new one.
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { signal, startProbed } from "../../harness/gateways/probed.ts";
import { channelOn } from "../../harness/sites/site.ts";
import { AmqpSocket } from "../../harness/socket.ts";

it("a no-ack consumer that closes during the stall gets its delivery before close-ok", async () => {
  const gateway = await startProbed({ env: { LOG_LEVEL: "info" } });
  const channel = await channelOn(gateway);
  await channel.assertQueue("q");
  const socket = await AmqpSocket.open({ host: "127.0.0.1", port: gateway.port });
  socket.send(await socket.channel(), "basic.consume", { queue: "q", noAck: true });
  await socket.expect("basic.consume-ok");
  await signal(gateway, "SIGURG", "armed");
  channel.sendToQueue("q", Buffer.from("stall"));
  await sleep(2_000);
  socket.send(0, "connection.close", { replyCode: 200 });
  await socket.expect("basic.deliver");
  expect(`${(await socket.expectContent()).body}`).toBe("stall");
  socket.destroy();
});
