// A message keeps the time to live under which it entered its queue, through restarts, takeovers and upgrades.
import { deepStrictEqual, ok } from "node:assert";
import { prepare } from "../prepare.ts";
import type { Gateway, Site } from "../site.ts";
import { sleep, until } from "../time.ts";

const TTL_MS = 20_000;

/** Sets or removes the policy of the queues whose names begin with `work`. */
async function setTtl(site: Site, ttl: number | undefined) {
  const gateway = site.gateways[0] as Gateway;
  const definition = { "message-ttl": ttl };
  const put = { name: "ttl", pattern: "^work", "apply-to": "queues", priority: 0, definition } as const;
  const change = { part: "policies", ...(ttl === undefined ? { remove: put.name } : { put }) } as const;
  deepStrictEqual(await gateway.run(() => gateway.hosts.get("/")?.virtualHost.changeSettings(change)), undefined);
}

const recordOf = ({ nats }: Site) => JSON.parse(`${Buffer.from(nats.entries.get("q.work")?.value ?? [])}`);

/** Stops the gateways, replaces the history in the queue's record, and starts a gateway. */
async function restartWith(site: Site, formerTtls: unknown) {
  for (const gateway of site.gateways.toReversed()) await gateway.stop();
  const value = Buffer.from(JSON.stringify({ ...recordOf(site), formerTtls }));
  site.nats.write("q.work", value, site.nats.entries.get("q.work")?.revision ?? 0);
  await site.start();
}

const rulesFor = (type: "classic" | "quorum"): Record<string, () => Promise<void>> => ({
  [`ttl: a ${type} queue's messages keep theirs through a takeover and a restart`]: async () => {
    const { site, client, follower, handle, restartAll, remaining } = await prepare({ type });
    await client.count("work");
    for (const ttl of [TTL_MS, 10 * TTL_MS, TTL_MS, undefined, TTL_MS]) {
      await handle("-");
      await setTtl(site, ttl);
    }
    await handle("-");
    follower.kill();
    await sleep(TTL_MS);
    await restartAll();
    deepStrictEqual((await remaining()).replaceAll("!", ""), "0 2 4");
  },

  [`ttl: an unread ${type} queue empties after its policy is removed, and then loses its history`]: async () => {
    const { site, client, restartAll } = await prepare({ type });
    await setTtl(site, TTL_MS);
    await client.publish("", "work");
    await setTtl(site, undefined);
    await restartAll();
    ok(await until(() => site.nats.messages.length === 0, 5 * TTL_MS), "the message is still stored");
    await restartAll();
    ok(await until(() => recordOf(site).formerTtls === undefined, 5_000), "the history is still stored");
  },

  [`ttl: a ${type} backlog from a release without the history keeps its expiry`]: async () => {
    const { site, handle, connect, publish, remaining } = await prepare({ type });
    await handle("-");
    await setTtl(site, TTL_MS);
    await handle("-");
    await restartWith(site, undefined);
    await setTtl(site, undefined);
    await publish(connect());
    deepStrictEqual(await connect().count("work"), 3);
    await sleep(TTL_MS);
    deepStrictEqual(await remaining(), "2");
  },
});

export const TTL_RULES: Readonly<Record<string, () => Promise<void>>> = {
  ...rulesFor("classic"),
  ...rulesFor("quorum"),

  "ttl: a former value does not apply to sequences that the stream has lost and uses again": async () => {
    const { site, handle, connect, publish, remaining } = await prepare();
    await handle("-");
    await restartWith(site, [{ upTo: 100, ttl: 1 }]);
    await publish(connect());
    await sleep(100);
    deepStrictEqual(await remaining(), "1");
  },

  "ttl: a policy covers the messages that arrive during the declaration of their queue": async () => {
    const { site, client, leader } = await prepare();
    await setTtl(site, 1_000);
    const { write } = site.nats;
    site.nats.write = (key, ...rest) => {
      if (key === "q.work2") leader.link.publishing.holdBack(500);
      return write.call(site.nats, key, ...rest);
    };
    const declaring = client.declare("work2");
    ok(await until(() => site.nats.entries.has("q.work2"), 1_000));
    await client.publish("", "work2");
    await declaring;
    await sleep(2_000);
    deepStrictEqual(await client.count("work2"), 0);
  },
};
