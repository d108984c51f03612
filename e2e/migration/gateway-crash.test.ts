// A whole move from a real RabbitMQ. AMQP_MIGRATE_MESSAGES sets the size of the backlog.
import { expect, it } from "vitest";
import { EXACT_PROPERTIES, nextExact, publishExact } from "../clients/rabbitmq/exact-message.ts";
import { missingRabbitMq } from "../clients/rabbitmq/rabbitmq.ts";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { until } from "../harness/patience.ts";
import { APP, openSite, QUEUES } from "./site.ts";

const MESSAGES = Number(process.env.AMQP_MIGRATE_MESSAGES ?? 4_000);

it.skipIf(missingRabbitMq() !== undefined)(
  "RabbitMQ is moved in order while it is published to, a gateway is killed and the command is interrupted",
  async () => {
    const { rabbitUrl, onRabbit, leader, other, http, migrate } = await openSite();
    const channel = await onRabbit();
    await publishExact(`${rabbitUrl}/shop`, "orders", "to.exact");
    await channel.consume("busy", () => undefined);
    let rounds = 0;
    const publishRounds = async (count: number): Promise<void> => {
      for (const end = rounds + count; rounds < end; rounds++)
        for (const queue of QUEUES)
          channel.publish("orders", `to.${queue}`, Buffer.from(`${rounds}`), { persistent: true, userId: "app" });
      await channel.waitForConfirms();
    };
    while (rounds * QUEUES.length < MESSAGES) await publishRounds(100);
    let isPublishing = true;
    const publishing = (async () => {
      while (isPublishing) await Promise.all([publishRounds(1), new Promise((resolve) => setTimeout(resolve, 100))]);
    })();

    const first = migrate("--run");
    await expect.poll(async () => (await http.ask("GET", "queues/shop/orders.5")).body.messages).toBeGreaterThan(0);
    await leader.kill("SIGKILL");
    await until(() => first.said().includes("queue busy in vhost shop waits: it has consumers on RabbitMQ"));
    first.kill("SIGINT");
    expect(await first.end).toMatchObject({ code: 130, out: expect.stringMatching(/shop +orders\.5 +[1-9]/) });
    isPublishing = false;
    await publishing;
    await publishRounds(1);
    await http.ask("PUT", "users/app", { password: APP.password, tags: "monitoring" });
    const { code, out } = await migrate("--run", "--until-empty", "--force").end;
    expect(code, out).toBe(0);
    expect(await http.get("users/app")).toMatchObject({ tags: ["monitoring"] });

    const consumer = await channelOf(await login(other.port, APP));
    for (const queue of QUEUES) {
      expect((await channel.checkQueue(queue)).messageCount, queue).toBe(0);
      const received = new Set<string>();
      await consumer.consume(
        queue,
        (message) =>
          received.add(
            `${message?.fields.exchange} ${message?.fields.routingKey} ${message?.properties.userId} ${message?.content}`,
          ),
        { noAck: true },
      );
      await until(() => received.size >= rounds);
      expect([...received]).toEqual(Array.from({ length: rounds }, (_, n) => `orders to.${queue} app ${n}`));
    }
    expect(await nextExact(`${other.url}/shop`, "exact")).toMatchObject({
      properties: EXACT_PROPERTIES,
      size: 200_000,
    });
    expect(await http.get("queues/shop/orders.1")).toMatchObject({ policy: "day" });
  },
);
