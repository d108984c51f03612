// What a stalled event loop costs clients, and what short-lived clients leave in the gateway's memory.
import { afterEach, expect, it } from "vitest";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { signal, startProbed } from "../harness/gateways/probed.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver } from "../harness/rhea/links.ts";

const GUEST = { user: "guest", password: "guest" };
const QUIET = { env: { LOG_LEVEL: "info" } };

afterEach(releaseAll);

it.for([
  ["0-9-1", false],
  ["0-9-1", true],
  ["1.0", false],
  ["1.0", true],
] as const)("a lease that lapses during a delivery costs nothing: AMQP %s, no-ack %s", async ([protocol, noAck]) => {
  const gateway = await startProbed(QUIET);
  const channel = await channelOf(await login(gateway.port, GUEST));
  await channel.assertQueue("q");
  let texts: readonly string[] = [];
  if (protocol === "1.0") {
    ({ texts } = await openReceiver(await connectTo(gateway.port), {
      source: "/queues/q",
      snd_settle_mode: noAck ? 1 : 0,
    }));
  } else {
    await channel.consume(
      "q",
      (message) => {
        texts = [...texts, `${message?.content}`];
      },
      { noAck },
    );
  }
  await signal(gateway, "SIGURG", "armed");
  await publish(channel, "", "q", "stall");
  await until(() => texts.length > 0);
  await publish(channel, "", "q", "after");
  await until(() => texts.includes("after"));
  expect(texts).toEqual(["stall", "after"]);
  expect(gateway.lines.map(({ msg }) => msg)).toContain("the gateway's lease lapsed; acquiring a new one");
  const lapse = gateway.lines.findIndex(({ after }) => `${after}`.startsWith("the gateway stood still for"));
  const pause = gateway.lines.slice(0, Math.max(0, lapse)).findLast(({ pausedMs }) => pausedMs !== undefined);
  expect(pause?.msg).toMatch(/^the gateway stood still for [\d.]+ s: it was suspended/);
  expect(pause?.pausedMs).toBeGreaterThanOrEqual(5_000);
});

it("RPC clients that come and go leave nothing on the heap", async () => {
  const gateway = await startProbed(QUIET);
  const server = await channelOf(await login(gateway.port, GUEST));
  await server.assertQueue("rpc");
  await server.consume("rpc", (request) => request && server.sendToQueue(request.properties.replyTo, request.content), {
    noAck: true,
  });
  const call = async () => {
    const connection = await login(gateway.port, GUEST);
    const channel = await connection.createChannel();
    const { queue } = await channel.assertQueue("", { exclusive: true });
    channel.sendToQueue("rpc", Buffer.from("request"), { replyTo: queue });
    await new Promise((resolve) => channel.consume(queue, resolve, { noAck: true }));
    await connection.close();
  };
  const heapAfter = async (calls: number) => {
    for (let done = 0; done < calls; done += 20) await Promise.all(Array.from({ length: 20 }, call));
    return Number((await signal(gateway, "SIGUSR2", "live heap")).heapUsed);
  };
  // The first calls compile code and fill caches of fixed size.
  const before = await heapAfter(1_500);
  expect(((await heapAfter(1_500)) - before) / 1_500).toBeLessThan(1_000);
});
