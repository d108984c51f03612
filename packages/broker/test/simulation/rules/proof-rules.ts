// Settlements and flags survive an owner that had not stored them.
import { deepStrictEqual, rejects } from "node:assert";
import type { Received } from "../client.ts";
import { prepare } from "../prepare.ts";
import { setLimit } from "../source.ts";
import { sleep } from "../time.ts";

const BACKLOG = 40;

/**
 * The follower's client settles more messages than the latest ones that a gateway remembers, and the stream takes no
 * checkpoint.
 */
async function settleUnstored(owner: "leader" | "follower", how: "ack" | "discard") {
  setLimit("state/recent-acks.ts MIN_REMEMBERED", 4);
  setLimit("client/unacked.ts MAX_REMEMBERED_SETTLEMENTS", 4);
  const prepared = await prepare();
  const { site, client, connect, handle } = prepared;
  await (owner === "leader" ? connect() : client).count("work");
  await handle("-".repeat(BACKLOG));
  site.nats.isFull = true;
  for (let count = 0; count < BACKLOG; count++) {
    client.settle((await client.get("work")) as Received, how);
    await sleep(1);
  }
  return prepared;
}

const rulesFor = (how: "ack" | "discard"): Record<string, () => Promise<void>> => ({
  [`proof: the next owner learns of each ${how} that a crashed one has not stored`]: async () => {
    const { leader, client, remaining } = await settleUnstored("leader", how);
    leader.kill();
    await client.count("work");
    deepStrictEqual(await remaining(), "");
  },

  [`proof: an owner that has lost its lease reports each ${how} that it has not stored`]: async () => {
    const { follower, client, connect, remaining } = await settleUnstored("follower", how);
    await Promise.all([follower.freeze(8_000), sleep(5_000).then(() => connect().count("work"))]);
    await client.count("work");
    deepStrictEqual(await remaining(), "");
  },
});

export const PROOF_RULES: Readonly<Record<string, () => Promise<void>>> = {
  ...rulesFor("ack"),
  ...rulesFor("discard"),

  "proof: a passive declare fails behind more lost acknowledgements than a gateway keeps": async () => {
    setLimit("client/unstored.ts MAX_SETTLEMENTS", 10);
    const { leader, client, connect } = await settleUnstored("leader", "ack");
    leader.kill();
    await rejects(client.count("work"), /had not stored/);
    const next = connect();
    next.settle((await next.get("work")) as Received, "ack");
    await next.count("work");
  },

  "proof: a crash fails no passive declare once the owner has stored the acknowledgements": async () => {
    setLimit("client/unstored.ts MAX_SETTLEMENTS", 10);
    const { leader, client } = await settleUnstored("leader", "ack");
    await sleep(3_000);
    leader.kill();
    deepStrictEqual(await client.count("work"), 0);
  },

  "proof: a passive declare waits for the checkpoint behind a dead letter": async () => {
    const { site, client, handle, remaining } = await prepare({
      policy: { deadLetter: { exchange: "", key: "unread" } },
    });
    await handle("h");
    client.settle([...client.held][0] as Received, "discard");
    await client.count("work");
    for (const gateway of site.gateways) gateway.kill();
    await site.start();
    deepStrictEqual(await remaining(), "");
  },

  "allowance: a crash flags a delivery behind messages whose dead letters wait": async () => {
    for (const limit of ["MIN_AHEAD", "MAX_AHEAD"]) setLimit(`reader/allowance.ts ${limit}`, 3);
    const waiting = {
      deadLetter: { exchange: "missing" },
      keepsDeadLetters: true,
      overflow: "reject-publish",
    } as const;
    const { follower, client, handle, remaining } = await prepare({ policy: { ttl: 30_000, ...waiting } });
    await client.consume("work", 0, () => undefined);
    await handle("---------");
    await sleep(35_000);
    await handle("-");
    await sleep(1_000);
    await client.get("work");
    follower.kill();
    deepStrictEqual(await remaining(), "9!");
  },
};
