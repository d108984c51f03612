// A queue is deleted as unused only when every gateway with a lease has said that it does not use it.
import { deepStrictEqual, ok } from "node:assert";
import type { QueueSpec } from "../../../../core/src/ports/virtual-host.ts";
import { isRefusal } from "../../../../core/src/refusals.ts";
import { Client } from "../client.ts";
import { prepare } from "../prepare.ts";
import type { Site } from "../site.ts";
import { sleep, until } from "../time.ts";

const ignore = () => undefined;
const exists = ({ nats }: Site) => `${Buffer.from(nats.entries.get("q.work")?.value ?? [])}`.includes('"ready"');

function delay({ nats }: Site, delayed: string, ms: number) {
  nats.delayOf = (question) => (question === delayed ? ms : 0);
}

async function expectKeptThenDeleted(site: Site, end: () => unknown = ignore) {
  ok(exists(site), "the queue was deleted");
  site.nats.delayOf = () => 0;
  await end();
  ok(await until(() => !exists(site), 40_000), "the unused queue stays");
}

/**
 * Both gateways have a consumer. The follower has a lease again after a lapse, and the leader has not heard of its
 * consumer yet.
 */
async function afterLapse(spec: Partial<QueueSpec>) {
  const prepared = await prepare(spec);
  const { site, follower, client, connect } = prepared;
  const other = connect();
  for (const each of [other, client]) await each.consume("work", 1, ignore);
  delay(site, "lead.consume", 9_000);
  await follower.freeze(6_000);
  await sleep(2_000);
  await other.lose();
  return prepared;
}

export const USE_RULES: Readonly<Record<string, () => Promise<void>>> = {
  "use: a queue does not expire while the reports of its use are late": async () => {
    const { site, client } = await prepare({ policy: { expires: 2_000 } });
    delay(site, "lead.used", 5_000);
    for (let round = 0; round < 12; round++) await sleep(500).then(() => client.get("work"));
    await expectKeptThenDeleted(site);
  },

  ...Object.fromEntries(
    (["leader", "follower"] as const).flatMap((role) =>
      (["stop", "kill"] as const).map((end) => [
        `use: a queue's last use outlives a ${end} of the ${role} that served it`,
        async () => {
          const { site, [role]: gateway } = await prepare({ policy: { expires: 20_000 } });
          await sleep(15_000);
          delay(site, "lead.used", 300_000);
          await new Client(site, gateway).get("work");
          await Promise.all([gateway[end](), sleep(19_000)]);
          await expectKeptThenDeleted(site);
        },
      ]),
    ),
  ),

  "use: an outage of NATS is no idle time": async () => {
    const { site, leader, connect } = await prepare({ policy: { expires: 1_000 } });
    const client = connect();
    leader.link.disconnect(1_200);
    await client.get("work");
    await sleep(100);
    await expectKeptThenDeleted(site);
  },

  "use: a queue does not expire under a consumer whose gateway has returned": async () => {
    const { site, client } = await afterLapse({ policy: { expires: 1_000 } });
    await sleep(3_000);
    await expectKeptThenDeleted(site, () => client.lose());
  },

  "use: an auto-delete queue stays for a consumer whose gateway has returned": async () => {
    const { site, client } = await afterLapse({ autoDelete: true });
    await expectKeptThenDeleted(site, () => client.lose());
  },

  "use: if-unused spares the queue of a consumer whose gateway has returned": async () => {
    const { leader } = await afterLapse({});
    const host = leader.hosts.get("/")?.virtualHost;
    const answer = await leader.run(() =>
      host?.deleteQueue(host.openClient(), "work", { ifUnused: true, ifEmpty: false }),
    );
    deepStrictEqual(isRefusal(answer) && answer.name, "queue-in-use");
  },

  "use: a new leader keeps an auto-delete queue whose first consumer is subscribing": async () => {
    const { site, leader, client, handle } = await prepare({ autoDelete: true });
    await handle("-");
    const { write } = site.nats;
    site.nats.write = (key, ...rest) => {
      if (key === "q.work") leader.kill();
      return write.call(site.nats, key, ...rest);
    };
    await client.consume("work", 1, ignore);
    await expectKeptThenDeleted(site, () => client.lose());
  },

  "use: a new leader waits for a gateway that takes a new lease while it is asked": async () => {
    const { site, leader, follower } = await prepare({ autoDelete: true });
    const third = await site.start();
    const client = new Client(site, third);
    await client.consume("work", 1, ignore);
    delay(site, "uses", 60_000);
    const frozen = third.freeze(2_000);
    await leader.stop();
    await frozen;
    // The gateway takes another lease at once, and the former one stays in the bucket until its time is over.
    third.link.publishing.holdBack(2_900);
    await new Client(site, follower).declare("next");
    await expectKeptThenDeleted(site, () => client.lose());
  },

  "use: an exclusive and an auto-delete queue outlast an outage in which all leases end": async () => {
    const { site, client } = await prepare({ autoDelete: true });
    await client.declare("own", { exclusive: true });
    await client.consume("work", 1, ignore);
    await site.nats.restart(9_000);
    await sleep(10_000);
    await client.count("own");
    await expectKeptThenDeleted(site, () => client.lose());
  },
};
