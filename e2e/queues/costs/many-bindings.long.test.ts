// A queue with very many bindings gets all messages of their exchange, and checks each foreign one against the
// topology.
import { expect, it, onTestFinished } from "vitest";
import { fill, openSite } from "../../harness/sites/distant.ts";

const BINDINGS = 1_100;
/** The foreign messages that await their confirms at most. */
const FOREIGN_WINDOW = 40;
const MAX_ROUND_TRIPS = 25;
const BODY = Buffer.from("job");

it.for(["hip", "rabbitmq"] as const)(
  "%s: a queue with over 1,000 bindings is counted and purged beside another queue's messages",
  async (profile) => {
    const site = await openSite({ profile, distanceMs: 10, gateways: 1 });
    const [channel, publisher, worker] = [await site.channel(), await site.channel(), await site.channel()];
    await channel.assertQueue("devices", { deadLetterExchange: "amq.fanout", arguments: { "x-queue-type": "quorum" } });
    const connection = await site.connect();
    const binders = await Promise.all(Array.from({ length: BINDINGS / 2 }, () => connection.createChannel()));
    for (const half of ["a", "b"])
      await Promise.all(binders.map((binder, key) => binder.bindQueue("devices", "amq.direct", `${half}${key}`)));
    await channel.assertQueue("other");
    await channel.bindQueue("other", "amq.direct", "other");
    await worker.consume("devices", () => undefined);
    await fill(channel, "devices", 4, BODY);

    let foreign = 0;
    let sent = 0;
    // The timer spreads the messages over each round trip, and the window slows them down with a busy machine.
    const publishing = setInterval(() => {
      if (sent - foreign >= FOREIGN_WINDOW) return;
      sent++;
      publisher.publish("amq.direct", "other", BODY, {}, () => foreign++);
    }, 1);
    onTestFinished(() => clearInterval(publishing));
    await expect.poll(() => foreign).toBeGreaterThan(200);
    for (const operation of ["checkQueue", "checkQueue", "purgeQueue"] as const) {
      const before = foreign;
      expect(await channel[operation]("devices")).toMatchObject({ messageCount: 0 });
      expect(foreign - before, operation).toBeLessThan(MAX_ROUND_TRIPS * FOREIGN_WINDOW);
    }
  },
);
