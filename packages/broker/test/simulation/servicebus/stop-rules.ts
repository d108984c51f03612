// An orderly stop waits for the clients' jobs, and leaves their locks to the next gateway. A name with a colon begins
// with its fault in planted.ts.
import { ok } from "node:assert";
import { arrayOf, type Entries, fields, lookup } from "../../../../codec10/src/index.ts";
import { SESSION_FILTER } from "../../../../servicebus/src/links/properties.ts";
import { sequenceOf } from "../../../../servicebus/src/nats/lock-tokens.ts";
import { sleep, time } from "../time.ts";
import { OUTCOMES } from "./actors.ts";
import { Client, plain } from "./client.ts";
import { failureOf, JOB, lockAt, lockOf, prepare } from "./prepare.ts";
import { BusSite } from "./site.ts";

/** Much longer than a stop without jobs, and shorter than its timeout. */
const JOB_MS = 1_000;
const OTHER_ADDRESS = "127.0.0.2";

/** Works for a while. The client reports a violation if a stop closes a connection of its address meanwhile. */
async function work(client: Client, ms = JOB_MS) {
  const endJob = client.startJob("the scenario's job", () => true);
  await sleep(ms);
  endJob();
}

/** Defers the next message. Returns the function that receives it again, works on it and completes it. */
async function defer(client: Client) {
  const { delivery } = await lockAt(client);
  await client.settle(delivery, OUTCOMES.defered);
  const sequence = BigInt(sequenceOf(Buffer.from(delivery.tag)));
  const request = { "sequence-numbers": arrayOf("long", [sequence]), "receiver-settle-mode": 1 };
  return async (collector: Client) => {
    const endJob = collector.startJob("the job on the deferred message", () => true);
    const answer = await collector.manage("jobs", "receive-by-sequence-number", request);
    const [found] = plain<unknown[]>(lookup(answer, "messages"));
    await sleep(JOB_MS);
    endJob();
    await lockOf(plain(lookup(plain<Entries>(found), "lock-token"))).settle(collector, "completed");
  };
}

/** The job outlasts the stop's timeout. A rival waits at the next gateway, and must not get the message. */
async function outlastStop(gatewayCount: number) {
  const { site, gateways, client } = await prepare(gatewayCount);
  const lock = await lockAt(client);
  await site.stop(gateways[0]);
  const next = site.running[0] ?? (await site.start());
  const rival = await Client.connect(next);
  ok((await failureOf(lockAt(rival, 3_000))) !== undefined, "a lock has one holder: a rival has got the message");
  await lock.settle(await Client.connect(next), "completed");
}

export const STOP_RULES: Readonly<Record<string, () => Promise<void>>> = {
  "stop-unlocks: a lock outlasts a stop": () => outlastStop(2),

  "last-stop-unlocks: a lock outlasts the stop of the only gateway": () => outlastStop(1),

  // A stop begins while the gateway adopts a lock, and must keep the connection until that job has ended.
  "a stop waits for a lock that is moving to its gateway": async () => {
    const { site, gateways, client: first } = await prepare(2, { LockDuration: "PT1M" });
    const [crashing, stopping] = gateways;
    const second = await Client.connect(stopping);
    const lock = await lockAt(first);
    await second.manage("jobs", "peek-message", { "from-sequence-number": 1n, "message-count": 1 });
    site.crash(crashing);
    await sleep(10_000);
    stopping.core.link.stalledUntil = time.now + 500;
    const renewal = lock.renew(second);
    await sleep(100);
    const stop = site.stop(stopping);
    await renewal;
    await sleep(JOB_MS);
    await lock.settle(second, "completed");
    await stop;
  },

  // The stop begins while the request waits for NATS, so the connection has no lock yet.
  "request-unawaited: a stop waits for a deferred message that is being received": async () => {
    const { site, gateways, client } = await prepare(1);
    const collect = await defer(client);
    gateways[0].core.link.stalledUntil = time.now + 500;
    await Promise.all([collect(client), sleep(100).then(() => site.stop(gateways[0]))]);
  },

  // A connection without consumers has no job when the stop begins, and stays open for that of another client. It
  // receives a deferred message, and the other client's job ends before its own.
  "late-job-unawaited: a stop waits for a job that begins while it waits for other clients": async () => {
    const { site, gateways, client } = await prepare(1);
    const collector = await Client.connect(gateways[0], OTHER_ADDRESS);
    const collect = await defer(client);
    await client.send("jobs", JOB);
    const { delivery } = await lockAt(client);
    await Promise.all([
      site.stop(gateways[0]),
      sleep(JOB_MS / 2).then(() => collect(collector)),
      work(client).then(() => client.settle(delivery, OUTCOMES.completed)),
    ]);
  },

  // The receiver has credit and no unsettled message between its settlement and the write of its session's state.
  "credit-trusted: a stop waits for a session's state": async () => {
    const site = new BusSite({ Queues: [{ Name: "carts", Properties: { RequiresSession: true } }], Topics: [] });
    const gateway = await site.start();
    const client = await Client.connect(gateway);
    await client.send("carts", { ...JOB, properties: { groupId: "x" } });
    const link = await client.receiver("carts", fields({ [SESSION_FILTER]: "x" }));
    client.prefetch(link, 5);
    const delivery = await client.receive(link);
    const stop = site.stop(gateway);
    await client.settle(delivery, OUTCOMES.completed);
    await work(client, 800);
    await client.manage("carts", "set-session-state", { "session-id": "x", "session-state": Buffer.from("1") });
    await stop;
  },

  // The message is deleted before its delivery, so its job leaves no lock.
  "deleted-unawaited: a stop waits for deleted messages": async () => {
    const { site, gateways, client } = await prepare(1);
    await client.receive(await client.receiver("jobs", undefined, { deletes: true }));
    await Promise.all([site.stop(gateways[0]), work(client)]);
  },

  // The application's second connection has a consumer and no job, and is needed for the first one's result.
  "address-ignored: a stop keeps an application's connections open": async () => {
    const { site, gateways, client } = await prepare(1);
    const second = await Client.connect(gateways[0], client.address);
    await second.receiver("results");
    const { delivery } = await lockAt(client);
    const stop = site.stop(gateways[0]);
    await work(client);
    await second.send("results", JOB);
    await client.settle(delivery, OUTCOMES.completed);
    await stop;
  },
};
