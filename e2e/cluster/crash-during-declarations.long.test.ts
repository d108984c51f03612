// Many clients declare, bind and delete queues while the server dies that leads the stream: every queue has what was
// published to it once it was bound. A consumer begins where its first leader finds the end of the stream, which may be
// elected late, and the record of a queue may be stored after another replica, or the same one anew, began to lead the
// topology.
import { setTimeout as sleep } from "node:timers/promises";
import amqplib, { type ConfirmChannel } from "amqplib";
import { afterAll, expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll } from "../harness/owned.ts";

const CLIENTS = 16;
const KILLS = 2;
/** How long a server stays dead: an election takes 5 to 9 s. */
const DEAD = 11_000;

afterAll(releaseAll);

/** Publishes a message; one whose fate is unknown is not confirmed. */
function isConfirmed(channel: ConfirmChannel, exchange: string): Promise<boolean> {
  return new Promise((resolve) =>
    channel.publish(exchange, "", Buffer.from("there"), {}, (error: unknown) => resolve(error === null)),
  );
}

it("a queue has what is published to it, though the NATS servers elect leaders while it is declared", async () => {
  const cluster = await NatsCluster.start();
  const gateway = await bootGateway({ env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" } });
  for (let kill = 0; kill < KILLS; kill++) {
    let stopping = false;
    const change = async (_: unknown, client: number): Promise<readonly string[]> => {
      const empty: string[] = [];
      const connection = await amqplib.connect(gateway.url);
      const channel = await connection.createConfirmChannel();
      const exchange = `x${kill}-${client}`;
      await channel.assertExchange(exchange, "fanout");
      for (let round = 0; !stopping; round++) {
        const queue = `${exchange}-${round % 3}`;
        await channel.assertQueue(queue);
        await channel.bindQueue(queue, exchange, "");
        while (!(await isConfirmed(channel, exchange))) await sleep(10);
        const got = await channel.get(queue, { noAck: true });
        if (got === false) empty.push(`${queue}, round ${round}`);
        await channel.deleteQueue(queue);
      }
      await connection.close();
      return empty;
    };
    const clients = Promise.all(Array.from({ length: CLIENTS }, change));
    await sleep(500);
    const { leader = "" } = await cluster.stream("AMQP");
    await cluster.server(leader).kill();
    await sleep(DEAD);
    await cluster.server(leader).start();
    stopping = true;
    expect((await clients).flat()).toEqual([]);
    await cluster.whole(["AMQP", "KV_amqp"]);
  }
  expect(gateway.lines.filter(({ msg }) => msg.includes("consumer was missing"))).toEqual([]);
  await gateway.stop();
  await cluster.stop();
});
