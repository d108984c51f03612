// A stopping gateway passes each single active consumer on as soon as it is idle, whatever else its connection is
// doing.
import { connect } from "amqplib";
import { afterEach, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { connectTo, openReceiver } from "../harness/rhea/links.ts";

afterEach(releaseAll);

/** Subscribes with a higher priority than the standby's. */
type Consume = (queue: string) => Promise<{ readonly deliveries: readonly { accept(): void }[] }>;

const CLIENTS: Record<string, (gateway: BootedGateway) => Promise<Consume>> = {
  "0-9-1": async ({ url }) => {
    const channel = await (await connect(url)).createChannel();
    return async (queue) => {
      const deliveries: { accept(): void }[] = [];
      await channel.consume(queue, (got) => got && deliveries.push({ accept: () => channel.ack(got) }), {
        priority: 5,
      });
      return { deliveries };
    };
  },
  "1.0": async ({ port }) => {
    const connection = await connectTo(port);
    const properties = { "rabbitmq:priority": 5 };
    return (queue) => openReceiver(connection, { source: `/queues/${queue}`, autoaccept: false, properties });
  },
};

it.for(Object.entries(CLIENTS))("a standby takes over during another queue's job: AMQP %s", async ([, open]) => {
  const env = { NATS_URL: (await startNats()).url, AMQP_PROFILE: "rabbitmq" };
  const [stopped, other] = [
    await bootGateway({ env: { ...env, AMQP_SHUTDOWN_TIMEOUT: "600" } }),
    await bootGateway({ env }),
  ];
  const channel = await (await connect(other.url)).createConfirmChannel();
  const consume = await open(stopped);
  const send = (queue: string, text: string) => channel.sendToQueue(queue, Buffer.from(text));
  await channel.assertQueue("long");
  const long = await consume("long");
  send("long", "job");
  await expect.poll(() => long.deliveries.length).toBe(1);

  const queues = [];
  for (const type of ["classic", "quorum"])
    for (const owner of [stopped, other])
      for (const isBusy of [false, true]) {
        const name = `${type}-${owner.port}-${isBusy}`;
        const owning = await (await connect(owner.url)).createChannel();
        await owning.assertQueue(name, { arguments: { "x-queue-type": type, "x-single-active-consumer": true } });
        await owning.get(name);
        const { deliveries } = await consume(name);
        // The next in line is on the stopping gateway too.
        await consume(name);
        if (isBusy) send(name, "held");
        await expect.poll(() => deliveries.length).toBe(Number(isBusy));
        const standby: string[] = [];
        await channel.consume(name, (got) => standby.push(`${got?.content}`), { noAck: true });
        queues.push({ name, isBusy, deliveries, standby });
      }

  const stopping = stopped.stop();
  try {
    await expect
      .poll(() =>
        connect(stopped.url).then(
          (late) => late.close(),
          () => "refused",
        ),
      )
      .toBe("refused");
    for (const { name } of queues) send(name, "next");
    await channel.waitForConfirms();
    for (const { name, isBusy, deliveries, standby } of queues) {
      if (isBusy) expect([(await channel.checkQueue(name)).messageCount, standby], name).toEqual([1, []]);
      deliveries[0]?.accept();
      await expect.poll(() => standby, { message: name }).toEqual(["next"]);
    }
    expect((await channel.checkQueue("long")).consumerCount).toBe(1);
  } finally {
    long.deliveries[0]?.accept();
  }
  await stopping;
  expect((await channel.checkQueue("long")).messageCount).toBe(0);
});
