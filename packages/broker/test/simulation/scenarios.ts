// One order of events for each known race. A name begins with the fault of planted.ts that the scenario finds.

import { deepStrictEqual, ok, rejects } from "node:assert";
import { JetStreamUnavailable } from "../../../core/src/ports/jetstream.ts";
import type { QueueSpec } from "../../../core/src/ports/virtual-host.ts";
import { Client, type Received } from "./client.ts";
import { NEIGHBOUR_SCENARIOS } from "./neighbour.ts";
import { prepare as prepareSite } from "./prepare.ts";
import { ABSENCE_RULES } from "./rules/absence-rules.ts";
import { CLOCK_RULES } from "./rules/clock-rules.ts";
import { COST_RULES } from "./rules/cost-rules.ts";
import { ENDING_RULES } from "./rules/ending-rules.ts";
import { OWNER_RULES } from "./rules/owner-rules.ts";
import { PROGRESS_RULES } from "./rules/progress-rules.ts";
import { PROOF_RULES } from "./rules/proof-rules.ts";
import { READER_RULES } from "./rules/reader-rules.ts";
import { SLICE_RULES } from "./rules/slice-rules.ts";
import { TTL_RULES } from "./rules/ttl-rules.ts";
import { USE_RULES } from "./rules/use-rules.ts";
import { Site } from "./site.ts";
import { setLimit } from "./source.ts";
import { random, sleep } from "./time.ts";

const racesWith = (
  prepare: (spec?: Partial<QueueSpec>) => ReturnType<typeof prepareSite>,
): Record<string, () => Promise<void>> => ({
  "late-call: a deletion that arrives behind its repeat spares the new queue": async () => {
    const { site, client } = await prepare();
    const delays = [12_000];
    site.nats.delayOf = (question) => (question === "lead.deleteQueue" && delays.pop()) || 0;
    await client.delete("work");
    await client.declare("work");
    await client.publish("", "work");
    await sleep(3_000);
    deepStrictEqual(await client.count("work"), 1);
  },

  "client-leaves: a purge or deletion ends with its client during an outage": async () => {
    const { follower, client, connect, publish, remaining } = await prepare();
    follower.link.disconnect(7_000);
    client[random.pick(["purge", "delete"] as const)]("work").catch(() => undefined);
    await sleep(2_000);
    void client.lose();
    await publish(connect());
    await sleep(8_000);
    ok((await remaining()).startsWith("0"));
  },

  "client-leaves: the leader discards a deletion that it has received and not begun": async () => {
    const { site, client, handle, remaining } = await prepare();
    const owner = await site.start();
    await new Client(site, owner).count("work");
    await handle("-");
    owner.kill();
    client.delete("work").catch(() => undefined);
    await sleep(500);
    void client.lose();
    await sleep(8_000);
    ok((await remaining()).startsWith("0"));
  },

  "cancel-late: the leader hears at once that a deletion's client has left": async () => {
    const { site, client, handle, remaining } = await prepare();
    await handle("-");
    site.nats.delayOf = (question) => (question === "lead.deleteQueue" ? 20 : 0);
    client.delete("work").catch(() => undefined);
    await sleep(1);
    void client.lose();
    await sleep(1_000);
    deepStrictEqual(await remaining(), "0");
  },

  "rebuild-skips: an orderly restart keeps the held messages, and flags only them": async () => {
    const { handle, restartAll, remaining } = await prepare();
    await handle("ahah--");
    await restartAll();
    deepStrictEqual(await remaining(), "1! 3! 4 5");
  },

  "crash-unrecorded: a kill around a restart of NATS flags every repeat": async () => {
    for (const killAtMs of [0, random.pick([499, 500, 501]), 1_000]) {
      const { site, leader, follower, handle, remaining } = await prepare();
      await handle("hh");
      await Promise.all([sleep(500).then(() => site.nats.restart(50)), sleep(killAtMs).then(() => follower.kill())]);
      await sleep(10_000);
      deepStrictEqual(await remaining(), "0! 1!");
      leader.kill();
    }
  },

  "stop-without-checkpoints: a stop that can store no checkpoint counts as a crash": async () => {
    const { site, leader, follower, handle, remaining } = await prepare();
    await handle("hh");
    site.nats.isFull = true;
    leader.link.disconnect(2_500);
    site.nats.delayOf = (question) => (question.startsWith("lead.") ? 60_000 : 0);
    await follower.stop();
    ok(
      JSON.parse(`${Buffer.from(site.nats.entries.get("fleet")?.value ?? [])}`).suspect >= 2,
      "the crash is not recorded",
    );
    await site.nats.restart(50);
    await sleep(10_000);
    deepStrictEqual(await remaining(), "0! 1!");
  },

  "commit-replayed: a message that a transaction has moved does not return after a joint crash": async () => {
    const { site, client, handle, remaining } = await prepare();
    await handle("--");
    await client.move((await client.get("work")) as Received, "unread");
    for (const gateway of site.gateways) gateway.kill();
    await site.nats.restart(50);
    await site.start();
    deepStrictEqual(await remaining(), "1!");
  },

  "settled-counts: settled messages that a takeover has not reached are in no count, list or limit": async () => {
    for (const limit of [
      "consumer/takeover.ts MAX_FORGOTTEN_ENTRIES",
      "consumer/takeover.ts FETCH_MESSAGES",
      "state/queue-state.ts MAX_SMALL_QUEUE_MESSAGES",
    ])
      setLimit(limit, 1);
    const { handle, restartAll, connect, remaining } = await prepare({ policy: { maxLength: 4 } });
    await handle("hhhaaaa-");
    await restartAll();
    deepStrictEqual([await connect().count("work"), (await connect().browse("work")).length], [4, 4]);
    deepStrictEqual(await remaining(), "0! 1! 2! 7");
  },

  "repeat-displaces: acknowledgements that a joint crash has lost push out no held message": async () => {
    const { site, handle, remaining } = await prepare({
      type: random.pick(["classic", "quorum"]),
      policy: { maxLength: 2 },
    });
    await handle("haaaa");
    for (const gateway of site.gateways) gateway.kill();
    await site.nats.restart(50, true);
    await site.start();
    ok((await remaining()).startsWith("0!"));
  },

  "checkpoint-refused: on a full stream, a restart undoes no acknowledgement and no purge": async () => {
    const { site, client, handle, restartAll, remaining } = await prepare();
    await handle("hh--");
    site.nats.isFull = true;
    client.settle([...client.held][0] as Received, "ack");
    deepStrictEqual([await client.count("work"), await client.purge("work")], [2, { messages: 2 }]);
    await restartAll();
    deepStrictEqual(await remaining(), "1!");
  },

  "void-ack: a passive declare fails behind the acknowledgement of a requeued message": async () => {
    const { follower, client, connect, handle } = await prepare();
    await handle("h");
    await Promise.all([follower.freeze(8_000), sleep(5_000).then(() => connect().count("work"))]);
    await sleep(random.pick([0, 2_000]));
    client.settle([...client.held][0] as Received, "ack");
    await rejects(client.count("work"), /may have gone to other clients/);
  },

  "former-claim: a claim that outlasts its lease is made again under the new one": async () => {
    const { site, follower, client } = await prepare();
    const delays = [8_000];
    site.nats.delayOf = (question) => (question === "lead.own" && delays.pop()) || 0;
    void sleep(100).then(() => follower.freeze(5_000));
    deepStrictEqual(await Promise.race([client.count("work"), sleep(16_000)]), 0);
  },

  "skip-uncounted: a purge whose owner dies counts the later messages that it has skipped": async () => {
    setLimit("consumer/consumer-storage.ts SKIP_MIN_MESSAGES", 3);
    const { site, follower, client, connect, handle, publish } = await prepare();
    await client.count("work");
    await handle("----");
    const purging = connect().purge("work");
    while (!site.nats.consumers.get("work")?.spec.filters[0]?.endsWith("$parked")) await sleep(1);
    await publish(connect());
    follower.kill();
    deepStrictEqual((await purging).messages + (await connect().count("work")), 5);
  },

  "held-unreached: a rebuilt consumer is read up to the last message that a client holds": async () => {
    for (const limit of ["MAX_FORGOTTEN_ENTRIES", "FETCH_MESSAGES"]) setLimit(`consumer/takeover.ts ${limit}`, 1);
    const { site, follower, handle, connect, restartAll, remaining } = await prepare();
    await handle("hhhhhh-");
    const holder = connect();
    const held = await holder.get("work");
    follower.kill();
    await site.nats.restart(50);
    await sleep(8_000);
    holder.settle(held as Received, "ack");
    await holder.count("work");
    await restartAll();
    deepStrictEqual(await remaining(), "0! 1! 2! 3! 4! 5!");
  },

  "conversion-behind: a queue keeps its checkpoints until the new consumer has passed them": async () => {
    for (const limit of ["MAX_FORGOTTEN_ENTRIES", "FETCH_MESSAGES"]) setLimit(`consumer/takeover.ts ${limit}`, 1);
    const { site, handle, restartAll, remaining } = await prepare();
    await handle("hhhhhhhhhhaa");
    site.settings = { replicatesClassicQueues: true };
    await restartAll();
    await sleep(3_000);
    await restartAll();
    deepStrictEqual(await remaining(), "0! 1! 2! 3! 4! 5! 6! 7! 8! 9!");
  },
});

export const SCENARIOS: Readonly<Record<string, () => Promise<void>>> = {
  ...TTL_RULES,
  ...PROOF_RULES,
  ...PROGRESS_RULES,
  ...ENDING_RULES,
  ...USE_RULES,
  ...ABSENCE_RULES,
  ...CLOCK_RULES,
  ...racesWith((spec) => prepareSite(spec, { keepsClassicConsumers: true })),
  ...Object.fromEntries(
    Object.entries(racesWith(prepareSite))
      // It waits for the leader to park a consumer.
      .filter(([name]) => !name.startsWith("skip-uncounted"))
      .map(([name, run]) => [`${name}, with the reader`, run]),
  ),
  ...READER_RULES,
  ...OWNER_RULES,
  ...NEIGHBOUR_SCENARIOS,
  ...COST_RULES,
  ...SLICE_RULES,

  "stop-unheard: a stop that began while NATS was down is no orderly one, although NATS returns before its end":
    async () => {
      const { site, leader, follower, client, handle, remaining } = await prepareSite({ type: "quorum" });
      await leader.stop();
      await handle("h");
      await client.get("unread");
      void site.nats.restart(1_000, true);
      await sleep(100);
      await follower.stop();
      await site.start();
      deepStrictEqual(await remaining(), "0!");
    },

  "handover-unstored: a stop is no orderly one if the bucket refuses its handover": async () => {
    const { site, leader, follower, handle, remaining } = await prepareSite({ type: "quorum" });
    await leader.stop();
    await handle("h");
    const { publishing } = follower.link;
    const { write } = publishing;
    publishing.write = () => {
      publishing.write = write;
      return Promise.reject(new JetStreamUnavailable("the bucket is full"));
    };
    await follower.stop();
    await site.nats.restart(50, true);
    await site.start();
    deepStrictEqual(await remaining(), "0!");
  },

  "handover-outdated: a handover says nothing of a rebuilt consumer that has reached the same sequence": async () => {
    const { site, handle, restartAll, connect, remaining } = await prepareSite({}, { keepsClassicConsumers: true });
    await handle("ah-");
    await restartAll();
    await site.start();
    const holder = connect();
    await holder.get("work");
    await holder.get("work");
    holder.gateway.kill();
    await sleep(10_000);
    deepStrictEqual(await remaining(), "1! 2!");
  },

  "crash-forgotten: a delivery that a joint crash has erased is flagged after a further, orderly restart": async () => {
    const { site, leader, follower, handle, restartAll, remaining } = await prepareSite({ type: "quorum" });
    await handle("h");
    for (const gateway of [leader, follower]) gateway.kill();
    await site.nats.restart(50, true);
    await site.start();
    await restartAll();
    deepStrictEqual(await remaining(), "0!");
  },

  "skip-forgets: a purge whose leader dies brings no acknowledged message back": async () => {
    setLimit("consumer/consumer-storage.ts SKIP_MIN_MESSAGES", 3);
    const { site, leader, follower, client, handle, remaining } = await prepareSite({ type: "quorum" });
    await handle("aha----");
    await client.count("work");
    client.purge("work").catch(() => undefined);
    while (!site.nats.consumers.get("work")?.spec.filters[0]?.endsWith("$parked")) await sleep(1);
    for (const gateway of [leader, follower]) gateway.kill();
    await site.start();
    deepStrictEqual(await remaining(), "1! 3! 4! 5! 6!");
  },

  "former-exclusive: a client may delete an exclusive queue whose declaration has outlasted a lease": async () => {
    const site = new Site({});
    const client = new Client(site, await site.start());
    const { jetstream, link } = client.gateway;
    const { lastSequence } = jetstream;
    jetstream.lastSequence = () => {
      jetstream.lastSequence = lastSequence;
      link.disconnect(9_000);
      return sleep(12_000).then(lastSequence);
    };
    await client.declare("own", { exclusive: true });
    await sleep(1_000);
    await client.delete("own");
    await client.declare("next");
  },
};
