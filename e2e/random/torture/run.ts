// One torture run from beginning to end: processes, actors, faults, drain, verdict.

import { setTimeout as sleep } from "node:timers/promises";
import { check, explain } from "../../harness/laws/check.ts";
import { type History, now } from "../../harness/laws/history.ts";
import { nothingStalls } from "../../harness/laws/stalls.ts";
import type { Violation } from "../../harness/laws/violation.ts";
import { openNats } from "../../harness/nats/client.ts";
import { type Random, randomOf } from "../../harness/random.ts";
import { consumer10, publisher10 } from "./actors/actors10.ts";
import { bulkClient } from "./actors/bulk-client.ts";
import { consumer } from "./actors/consumer.ts";
import { forgetful } from "./actors/forgetful.ts";
import { mover } from "./actors/mover.ts";
import { noAckConsumer } from "./actors/no-ack-consumer.ts";
import { owner } from "./actors/owner.ts";
import { publisher } from "./actors/publisher.ts";
import { purger } from "./actors/purger.ts";
import { Reader } from "./actors/reader.ts";
import { replyClient } from "./actors/reply-client.ts";
import { topologist } from "./actors/topologist.ts";
import { UnconfirmedPublisher } from "./actors/unconfirmed.ts";
import { VariedMessages } from "./actors/varied.ts";
import { missingWork } from "./coverage.ts";
import { deleteAndAge, nothingDeletedReturns } from "./deletions.ts";
import { deleteAll, drain } from "./drain.ts";
import { startNatsProcesses } from "./faults/nats.ts";
import { Processes } from "./faults/processes.ts";
import { argumentsOf, playSchedule, type RunOptions } from "./faults/schedule.ts";
import { createStorage } from "./faults/storage.ts";
import { createNamespace, withOwnStream } from "./namespaces.ts";
import { prepare } from "./prepare.ts";
import { DIMENSIONS, describeSetup, drawSetup } from "./setup.ts";
import { PATIENCE, PATIENCE_OF_THREE, PURGED_QUEUES, World } from "./world.ts";

export interface TortureOptions extends RunOptions {
  readonly gateways?: number;
  /** Messages a second, all publishers together. */
  readonly rate?: number;
}

/** What came of it. */
export interface TortureResult {
  readonly history: History;
  readonly violations: readonly Violation[];
  /** What the gateways logged. */
  readonly logs: readonly { readonly gateway: number; readonly at: number; readonly text: string }[];
}

const PUBLISHERS = 3;
const CONSUMERS = 6;
const NO_ACK_CONSUMERS = 2;
const FORGETFUL = 2;
/** Of AMQP 1.0, beside those of AMQP 0-9-1. */
const PUBLISHERS_10 = 1;
const CONSUMERS_10 = 3;
const MOVERS = 4;
const OWNERS = 3;
const TOPOLOGISTS = 2;

/** Runs it; throws only where it cannot be run at all. */
export async function torture(options: TortureOptions): Promise<TortureResult> {
  const { seed, gateways = 3, servers = 1, rate = 200, program } = options;
  const random = (name: string): Random => randomOf(seed, name);
  const setup = drawSetup(DIMENSIONS, options);
  const shared = await createNamespace(setup.namespace);
  const namespace = setup.ownStream ? withOwnStream(shared) : shared;
  const storage = await createStorage(setup, seed);
  const patience = servers === 3 ? PATIENCE_OF_THREE : PATIENCE;
  const world: World = new World(setup, namespace, gateways, patience, (gateway) => processes.portOf(gateway));
  const { history } = world;
  const natsServer = await startNatsProcesses(servers, setup, namespace, storage);
  const env = {
    ...namespace.env,
    ...(setup.profile !== "hip" && { AMQP_PROFILE: setup.profile, AMQP_QUORUM_QUEUES: setup.quorumQueues }),
    ...(setup.storedUsers && { AMQP_USER: "guest:guest", AMQP_MANAGEMENT_PORT: "0" }),
  };
  const processes = await Processes.start(gateways, natsServer, history.faults, env, program);
  const observer = await openNats(natsServer.urls, namespace.nats?.login, namespace.ownStream);
  const unconfirmed = new UnconfirmedPublisher(world, random("unconfirmed"));
  const varied = new VariedMessages(world, random("varied"));
  const observed: Violation[] = [];
  let reader: Reader | undefined;
  const startReader = async (): Promise<void> => {
    if (setup.nativeReader) reader = await Reader.start(observer, random("reader"));
  };
  try {
    await prepare(world, random("prepare"), "parked", world.parked);
    await deleteAndAge(world, random("age"), observer, processes);
    await varied.runAlone();
    await churnAlone(world, random, options.seconds);
    // A storage fault would leave gaps in the reader's sequences, so the reader starts after it.
    if (storage === undefined) await startReader();
    const schedule = playSchedule(options, processes, storage, {
      approaching: () => prepare(world, random("late"), "late", world.late),
      failed: ({ mayLoseMessages, mayLoseTopology }) => {
        history.storageFailure = { mayLoseMessages, mayLoseTopology, from: now(), until: Number.POSITIVE_INFINITY };
      },
      restarted: async () => {
        if (history.storageFailure !== undefined) history.storageFailure.until = now();
        await prepare(world, random("late again"), "late-again", world.late);
        await prepare(world, random("prepare again"), "parked-again", world.parked);
        await startReader();
      },
    });
    const stop = async (): Promise<void> => {
      // A slow machine gets more time for the same work.
      const deadline = now() + patience;
      while (missingWork(history, setup, options.seconds).length > 0 && now() < deadline) await sleep(500);
      world.stopping.abort();
    };
    await Promise.all([...startActors(world, random, rate), unconfirmed.run(), varied.run(), schedule.then(stop)]);
    await varied.deleteQueues();
    if (reader !== undefined) history.reading = await reader.stop();
    await drain(world, random("drain"), observer);
    observed.push(
      ...(await unconfirmed.check()),
      ...(await nothingDeletedReturns(world, random("deleted"), processes)),
    );
    await deleteAll(world, random("delete"), observer, processes);
  } catch (error) {
    world.complain(`the run ended early: ${error instanceof Error ? error.stack : error}`);
  } finally {
    world.stopping.abort();
    await observer.close();
    await processes.stop();
  }
  const logs = processes.logs();
  return {
    history,
    violations: [...check(history), ...observed, ...varied.violations, ...nothingStalls(logs, history.faults)],
    logs,
  };
}

/**
 * Compacts the stream around the parked backlogs while reply queues come and go. The leader pauses in proportion to the
 * duration of a compaction, so under the full load it compacts only about twice a minute.
 */
async function churnAlone(world: World, random: (name: string) => Random, seconds: number): Promise<void> {
  const { parkedQueues, replyClients } = world.setup;
  if (parkedQueues === 0 || replyClients === 0) return;
  const stop = AbortSignal.timeout(seconds * 1_000);
  await Promise.all([
    bulkClient(world, random("bulk client"), stop),
    ...times(replyClients, (n) => replyClient(world, random(`early reply client ${n}`), stop)),
  ]);
}

function startActors(world: World, random: (name: string) => Random, rate: number): Promise<void>[] {
  const { protocol, settle, replyClients } = world.setup;
  const noAckConsumers = settle === "mixed" ? NO_ACK_CONSUMERS : 0;
  const actors = [
    ...times(OWNERS, (n) => owner(world, random(`owner ${n}`), `o${n}`)),
    ...PURGED_QUEUES.map((queue, n) => purger(world, random(`purger ${n}`), `u${n}`, queue)),
    ...times(TOPOLOGISTS, (n) => topologist(world, random(`topologist ${n}`))),
    ...times(replyClients, (n) => replyClient(world, random(`reply client ${n}`), world.stopping.signal)),
  ];
  if (protocol !== "1.0") {
    actors.push(
      ...times(PUBLISHERS, (n) => publisher(world, random(`publisher ${n}`), `p${n}`, rate / PUBLISHERS)),
      ...times(CONSUMERS, (n) => consumer(world, random(`consumer ${n}`), `c${n}`)),
      ...times(noAckConsumers, (n) => noAckConsumer(world, random(`no-ack consumer ${n}`), `n${n}`)),
      ...times(FORGETFUL, (n) => forgetful(world, random(`forgetful consumer ${n}`), `f${n}`)),
    );
  }
  if (protocol !== "0-9-1") {
    const [publishers, consumers] = protocol === "both" ? [PUBLISHERS_10, CONSUMERS_10] : [PUBLISHERS, CONSUMERS];
    actors.push(
      ...times(publishers, (n) => publisher10(world, random(`publisher of 1.0 ${n}`), `P${n}`, rate / PUBLISHERS)),
      ...times(consumers, (n) => consumer10(world, random(`consumer of 1.0 ${n}`), `C${n}`)),
      ...times(noAckConsumers, (n) => consumer10(world, random(`settled consumer of 1.0 ${n}`), `N${n}`, true)),
      ...times(MOVERS, (n) => mover(world, random(`mover ${n}`), `m${n}`)),
    );
  }
  return actors;
}

function times<T>(count: number, make: (n: number) => T): T[] {
  return Array.from({ length: count }, (_, n) => make(n));
}

/** What a failed run prints: every law that was broken, the first breaches of each with their history, and the seed. */
export function report(options: TortureOptions, { history, violations, logs }: TortureResult): string {
  const lines: string[] = [describeSetup(drawSetup(DIMENSIONS, options)), summary(history)];
  const byLaw = Map.groupBy(violations, ({ law }) => law);
  for (const [law, all] of byLaw) {
    lines.push(`\n${law}: ${all.length}`);
    // Of one message or queue the first says as much as all.
    const firsts = [...Map.groupBy(all, subjectOf).values()].flatMap(([first]) => first ?? []);
    for (const violation of firsts.slice(0, 3)) {
      lines.push(`  ${violation.text}`);
      if (violation.message !== undefined || violation.queue !== undefined) {
        lines.push(...explain(history, violation).map((line) => `    ${line}`));
      }
    }
  }
  if (violations.length > 0) {
    // A client that gets an internal error is not told its cause.
    const bugs = logs.filter(({ text }) => text.includes("connection failed: bug")).slice(0, 3);
    lines.push(
      ...bugs.map(({ gateway, text }) => `gateway ${gateway}: ${text}`),
      `\n${violations.length} breaches; run it again by: node e2e/random/torture/main.ts ${argumentsOf(options)}`,
    );
  }
  return lines.join("\n");
}

function subjectOf({ message, queue, text }: Violation): string {
  return message === undefined && queue === undefined ? text : `${message} ${queue}`;
}

/** What was done, in one line. */
export function summary(history: History): string {
  const { publishes, deliveries, transactions, operations, ownerships, faults, drained, reading } = history;
  const confirmed = publishes.filter(({ outcome }) => outcome === "acked").length;
  const again = deliveries.filter(({ redelivered }) => redelivered).length;
  const unknown = operations.filter(({ outcome }) => outcome === "unknown").length;
  const sent = deliveries.filter(({ settlement }) => settlement === "sent").length;
  const purges = operations.filter(({ messages }) => messages !== undefined);
  const purged = purges.reduce((sum, { messages = 0 }) => sum + messages, 0);
  const ends = [...Map.groupBy(transactions, ({ outcome }) => outcome)].map(
    ([outcome, all]) => `${all.length} ${outcome}`,
  );
  const kinds = [...Map.groupBy(faults, ({ kind }) => kind)].map(([kind, all]) => `${all.length} ${kind}`);
  return [
    `${publishes.length} published (${confirmed} confirmed)`,
    `${deliveries.length} delivered (${again} again, ${sent} without acknowledgement)`,
    `${transactions.length} transactions (${ends.join(", ")})`,
    `${purged} purged in ${purges.length} purges`,
    `${ownerships.length} exclusive queues`,
    `${operations.length} operations (${unknown} unknown)`,
    `${drained.size} queues drained`,
    `${history.replyQueues} reply queues`,
    `${history.compared} compared in full`,
    reading === undefined ? "no native reader" : `${reading.read} read natively during ${reading.trims} trims`,
    kinds.length === 0 ? "no faults" : kinds.join(", "),
  ].join("; ");
}
