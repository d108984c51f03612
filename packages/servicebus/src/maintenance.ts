// Periodic background work: binds exchanges declared on other gateways, finishes large writes, recovers stranded
// messages and deletes idle entities.

import type { Gateways } from "@amqp/core/ports";
import { TaskStatus } from "@amqp/jetstream/util";
import type { Lifetime } from "@amqp/util";
import { IDLE_SWEEP_INTERVAL_MS } from "./entities/idle.ts";
import type { Shared } from "./links/connection.ts";
import type { Queue } from "./queue/queue.ts";

type Task = ConstructorParameters<typeof TaskStatus>[0];

const RECORDS_INTERVAL_MS = 1_000;
const SIZES_INTERVAL_MS = 5_000;
const RECOVERY_INTERVAL_MS = 30_000;
/** This interval is also the time after which a large write that makes no progress is taken over. */
const JOURNAL_INTERVAL_MS = 5_000;

export function startMaintenance(
  { entities, idle, store, log }: Pick<Shared, "entities" | "idle" | "store" | "log">,
  lifetime: Lifetime,
): void {
  const sweep = { name: "servicebus-auto-delete", failure: "the check for idle entities failed", log };
  const journal = { name: "servicebus-journal", failure: "the check for unfinished large writes failed", log };
  const recovery = { name: "servicebus-recovery", failure: "the check for skipped messages failed", log };
  // One status per queue, so that healthy queues do not hide one that keeps failing.
  const recoveries = new WeakMap<Queue, TaskStatus>();
  const recover = async (): Promise<void> => {
    let listing: Promise<ReadonlyMap<string, number>> | undefined;
    const hasMessages = async (subject: string): Promise<boolean> => {
      listing ??= store.subjects(`${store.root}.*.m.active`);
      return (await listing).has(subject);
    };
    for (const queue of entities.queues) {
      const status = recoveries.get(queue) ?? new TaskStatus({ ...recovery, fields: { entity: queue.name } });
      recoveries.set(queue, status);
      await report(status, queue.recover(hasMessages));
    }
  };
  lifetime.every(SIZES_INTERVAL_MS, () => store.admission.measureAhead(store.streamBytes));
  lifetime.every(RECOVERY_INTERVAL_MS, recover);
  repeat(lifetime, IDLE_SWEEP_INTERVAL_MS, sweep, () => idle.sweep());
  repeat(lifetime, JOURNAL_INTERVAL_MS, journal, () => store.journal.recover(JOURNAL_INTERVAL_MS));
}

/** Reads the changes that no announcement has brought: this gateway had no lease, or their writer failed or died. */
export function followRecords(
  { records, store }: Pick<Shared, "records" | "store">,
  gateways: Gateways,
  lifetime: Lifetime,
): void {
  const task = { name: "servicebus-records", failure: "changes of entities could not be read", log: store.log };
  let seen: readonly string[] = [];
  const follow = async (): Promise<void> => {
    await store.catchUp();
    await records.announceUnconfirmed();
    const { lapsed } = gateways;
    if (lapsed.some((lease) => !seen.includes(lease))) await records.open();
    seen = lapsed;
    await records.checkForPurge();
  };
  repeat(lifetime, RECORDS_INTERVAL_MS, task, follow);
}

export function followExchanges({ exchanges, log }: Shared, lifetime: Lifetime): void {
  const task = { name: "servicebus-exchange-bind", failure: "exchanges could not be bound to their topics", log };
  repeat(lifetime, RECOVERY_INTERVAL_MS, task, () => exchanges.followChanges());
}

function repeat(lifetime: Lifetime, intervalMs: number, task: Task, work: () => Promise<void>): void {
  const status = new TaskStatus(task);
  lifetime.every(intervalMs, () => report(status, work()));
}

function report(status: TaskStatus, work: Promise<void>): Promise<void> {
  return work.then(
    () => status.succeeded(),
    (error: unknown) => status.failed(error),
  );
}
