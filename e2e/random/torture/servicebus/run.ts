// One run of the Service Bus torture: gateways on one nats-server or three, clients, faults, drain, verdict.
import { setTimeout as sleep } from "node:timers/promises";
import type { ErrorInput } from "@amqp/engine10";
import { ServiceBusClient } from "@azure/service-bus";
import type { Fault } from "../../../harness/laws/history.ts";
import { nothingStalls } from "../../../harness/laws/stalls.ts";
import { PATIENCE, until } from "../../../harness/patience.ts";
import { randomOf } from "../../../harness/random.ts";
import { connectionString, entityFile } from "../../../harness/servicebus/entity-file.ts";
import type { Verdict } from "../command.ts";
import { startNatsProcesses } from "../faults/nats.ts";
import { Processes } from "../faults/processes.ts";
import { playSchedule, type RunOptions } from "../faults/schedule.ts";
import { createStorage } from "../faults/storage.ts";
import { createNamespace, TENANT, withOwnStream } from "../namespaces.ts";
import { describeSetup, drawSetup, SERVICE_BUS_DIMENSIONS } from "../setup.ts";
import { drainBacklogs, park, receiveAndDelete } from "./backlogs.ts";
import {
  drain,
  move,
  onSdk,
  type Place,
  QUEUE,
  receive,
  receiveSessions,
  SESSIONS,
  send,
  sendForTransactions,
  sendToSessions,
  TRANSACTED,
  type Work,
} from "./clients.ts";
import { Ledger, LOCK } from "./ledger.ts";
import { FULL, MOVED, operate, overfill, receiveSlowly } from "./operator.ts";

const GATEWAYS = 2;

export async function tortureServiceBus(options: RunOptions): Promise<Verdict> {
  const { seed, servers = 1, program } = options;
  const setup = drawSetup(SERVICE_BUS_DIMENSIONS, options);
  const shared = await createNamespace(setup.namespace, true);
  const namespace = setup.ownStream ? withOwnStream(shared, "AMQP_SB") : shared;
  const keyName = setup.ownStream ? TENANT : undefined;
  const storage = await createStorage(setup, seed);
  const parked = Array.from({ length: setup.parkedQueues }, (_, n) => `parked-${n}`);
  const deleting = Array.from({ length: setup.settle === "mixed" ? GATEWAYS : 0 }, (_, n) => `deleting-${n}`);
  const dealt: Fault[] = [];
  // A nats-server that runs alone forgets all locks when it is killed, and a gateway that is stopped in order gives up
  // its own. Microsoft's SDK closes the link of a session, and so gives it up, where its gateway stands still.
  const isForgotten = (given: number, gateway: number, isSession: boolean): boolean =>
    dealt.some(({ kind, target, until }) => {
      if (until <= given) return false;
      return (
        kind === "nats-kill" ||
        (target === gateway && (kind === "gateway-restart" || (kind === "gateway-stop" && isSession)))
      );
    });
  const ledger = new Ledger(isForgotten, servers === 3 && setup.serverFault === "partition");
  const Properties = { LockDuration: `PT${LOCK / 1_000}S`, MaxDeliveryCount: 2_000 };
  const entities = [
    ...[QUEUE, TRANSACTED, MOVED, ...parked, ...deleting].map((Name) => ({ Name, Properties })),
    { Name: FULL, Properties: { ...Properties, MaxSizeInMegabytes: 1 } },
    { Name: SESSIONS, Properties: { ...Properties, RequiresSession: true } },
  ];
  const bus = await startNatsProcesses(servers, setup, namespace, storage, ["AMQP", "KV_amqp", "AMQP_SB"]);
  const env = { ...namespace.env, AMQP_SERVICEBUS_CONFIG: entityFile(entities), AMQP_MANAGEMENT_PORT: "0" };
  const processes = await Processes.start(GATEWAYS, bus, dealt, env, program);
  const stopping = new AbortController();
  const placeAt = (gateway: number): Place => ({
    gateway,
    keyName,
    port: processes.portOf(gateway) ?? 0,
    ledger,
    stop: stopping.signal,
  });
  const wasDisturbed = (gateway: number, since: number): boolean => {
    processes.logs(); // records the lapsed leases
    return dealt.some(({ target, until }) => (target === gateway || target < 0) && until >= since);
  };
  const deleters = deleting.map((queue) => onSdk(receiveAndDelete(queue, randomOf(seed, queue), wasDisturbed)));
  const moveErrors = new Map<string, number>();
  const movers = [QUEUE, TRANSACTED].map((queue) => countingErrors((place) => move(place, queue), moveErrors));
  try {
    await park(placeAt(0), parked);
    const peers = Array.from({ length: GATEWAYS }, (_, gateway) =>
      [
        ...[send, receive, receive, sendToSessions(`g${gateway}`), receiveSessions, receiveSessions].map(onSdk),
        ...[sendForTransactions, overfill, receiveSlowly].map(onSdk),
        operate((number) => processes.apiOf(number)),
        ...movers,
        ...deleters.slice(gateway, gateway + 1),
      ].map((work) => persist(processes, work, { gateway, keyName, ledger, stop: stopping.signal })),
    );
    const schedule = playSchedule(options, processes, storage, {
      failed: ({ mayLoseMessages }) => ledger.storageFailed(mayLoseMessages),
      restarted: () => park(placeAt(0), parked),
    });
    await Promise.all([...peers.flat(), schedule.then(() => stopping.abort())]);
    // Once more without faults, which excuse losses.
    await Promise.all(deleters.map((work, gateway) => until(() => work(placeAt(gateway)).catch(() => false))));
    const place = placeAt(0);
    const client = new ServiceBusClient(connectionString(place.port, undefined, place.keyName)); // tries again
    const drains = [QUEUE, TRANSACTED].map((queue) => drain(client, place, Date.now() + PATIENCE, queue));
    await Promise.all([...drains, drainBacklogs(place)]).finally(() => client.close());
  } catch (error) {
    ledger.violations.push(`the run ended early: ${error instanceof Error ? error.stack : error}`);
  } finally {
    stopping.abort();
    await processes.stop();
  }
  const missing = ledger.owed.map(({ id, session, queue }) => `${id} of ${session ?? queue ?? QUEUE} is missing`);
  const kinds = [...new Set(dealt.map(({ kind }) => kind))];
  const counts = kinds.map((kind) => `${dealt.filter((fault) => fault.kind === kind).length} ${kind}`);
  const { transactions, torn, entries } = ledger;
  const [refused, removed] = [entries.filter((each) => each.isRefused), entries.filter((each) => each.isRemoved)];
  for (const { id, deliveries } of refused)
    if (deliveries > 0) ledger.violations.push(`${id} came although it was refused`);
  for (const { id, completedRemovedAt: at, mayRepeat } of removed) {
    // Deletions are repeated at once after a reconnect or an election.
    if (
      at !== undefined &&
      !mayRepeat &&
      !dealt.some(({ target, from, until }) => target < 0 && from <= at + LOCK && until + LOCK >= at)
    )
      ledger.violations.push(`${id} was completed after its removal`);
  }
  const ends = Object.entries(transactions).map(([outcome, count]) => `${count} ${outcome}`);
  const summary = [
    describeSetup(setup),
    `${ledger.size} messages, ${missing.length} missing, ${refused.length} refused, ${removed.length} removed`,
    `transactions: ${ends.join(", ")}`,
    counts.join(", ") || "no faults",
  ].join("; ");
  // A run in which nothing happened says nothing.
  const errors = [...moveErrors].map(([text, count]) => `${text} (${count}x)`).join("; ") || "none";
  const idle = transactions.committed === 0 ? [`no transaction was committed; errors of its clients: ${errors}`] : [];
  const log = processes
    .logs()
    .map(({ gateway, text }) => `${gateway} ${text}`)
    .join("\n");
  const stalls = nothingStalls(processes.logs(), dealt).map(({ text }) => text);
  return { log, violations: [...stalls, ...ledger.violations, ...torn, ...missing, ...idle], summary };
}

/** Counts the errors of the work by their text, except those caused by the end of the run. */
function countingErrors(work: Work, counts: Map<string, number>): Work {
  return (place) =>
    work(place).catch((error: unknown) => {
      const { condition, description } = (error ?? {}) as Partial<ErrorInput>;
      const text = condition === undefined ? String(error) : `${condition}: ${description}`;
      if (!place.stop.aborted) counts.set(text, (counts.get(text) ?? 0) + 1);
      throw error;
    });
}

/** Does the work until it fails, then again. */
async function persist(processes: Processes, work: Work, place: Omit<Place, "port">): Promise<void> {
  while (!place.stop.aborted) {
    const port = processes.portOf(place.gateway);
    let isOver = port === undefined;
    const end = (): void => {
      isOver = true;
    };
    // It fails if its gateway was killed, or if no session has messages.
    if (port !== undefined) work({ ...place, port }).then(end, end);
    // The SDK can wait a minute for a dead gateway, so a client is abandoned once that gateway has been replaced.
    do await sleep(200);
    while (!isOver && (processes.portOf(place.gateway) ?? port) === port);
  }
}
