/**
 * Learns the sizes of a stream's messages, for the queues of all its virtual hosts and for the consumers of NATS
 * applications.
 *
 * It lists each header once, and only while somebody asks for sizes. Bindings decide whose a message is, so a queue
 * needs no JetStream consumer. The scan has a budget of time, and may fall behind a busy stream.
 */

import type { Topology } from "@amqp/topology";
import { FilterIndex } from "@amqp/translator";
import { atMost, type Lifetime, OBJECT_COST, Slices } from "@amqp/util";
import type { Log } from "../logger.ts";
import type { ConsumerState, StoredMessage, StreamReader, StreamState, TrimmedStream } from "../ports/jetstream.ts";
import type { SizeOptions } from "../ports/reporting/reports.ts";
import type { HeaderScan } from "../storage/header-scan.ts";
import { intervalsOf } from "../storage/stream-search.ts";
import { SizeRuns } from "./size-runs.ts";

/** The part of the time that the scan may take beside traffic, and without it. */
const BUSY_SHARE = 0.01;
const QUIET_SHARE = 0.25;
const BUSY_MESSAGES_PER_PAUSE = 1_000;
const BUSY_LOOP_RATIO = 0.5;
const PAUSE_MS = 1_000;
const MAX_CREDIT_MS = 300;
/** A request that waited for an election has used no CPU time. */
const MAX_DEBT_MS = 1_000;
const MAX_WAIT_MS = 500;
/** The scan stops so long after the last question. */
const WANTED_MS = 300_000;
const BATCH_MESSAGES = 1_000;
/** The server loads each body to list its header. */
const BATCH_BYTES: number = 16 * 1024 * 1024;
const MAX_MATCHES_PER_TURN = 50_000;
const MAX_NATS_CONSUMERS = 50;

export interface SizeScanContext {
  readonly jetstream: Pick<StreamReader, "streamState">;
  readonly headerScan: Pick<HeaderScan, "read">;
  /** The topology of the virtual host that has the whole stream. */
  readonly topology: Topology;
  readonly lifetime: Lifetime;
  readonly log: Log;
}

type Consumers = Pick<TrimmedStream, "consumerNames" | "durableConsumer">;

interface Target {
  readonly runs: SizeRuns;
  readonly from: number;
  readonly until: number;
}

export class SizeScan {
  readonly #context: SizeScanContext;
  readonly #consumers: Consumers | undefined;
  /** The size runs, by queue id or NATS consumer name. */
  #runs: Map<number | string, SizeRuns> = new Map();
  #natsConsumers: readonly ConsumerState[] = [];
  #index: { readonly revision: number | undefined; readonly targets: FilterIndex<Target> } | undefined;
  #created: string | undefined;
  #position = 0;
  #mustRestart: boolean = false;
  #askedAt = 0;
  #creditMs: number = MAX_CREDIT_MS;
  #creditedAt = 0;
  /** Set while the scan runs. Resolves when it has caught up, or pauses. */
  #progress: PromiseWithResolvers<void> | undefined;
  /** Resolves after the next batch. */
  #batch: PromiseWithResolvers<void> = Promise.withResolvers();

  constructor(context: SizeScanContext, consumers: Consumers | undefined) {
    this.#context = context;
    this.#consumers = consumers;
  }

  /** Returns the size runs of a queue with its priority levels, or of a NATS consumer. */
  runsOf(queueIdOrConsumer: number | string): SizeRuns | undefined {
    return this.#runs.get(queueIdOrConsumer);
  }

  /** Scans the new messages, but waits only briefly for that. Never rejects. */
  async catchUp({ isBrief = false }: SizeOptions = {}): Promise<void> {
    this.#askedAt = performance.now();
    if (this.#progress === undefined) {
      this.#progress = Promise.withResolvers();
      void this.#run()
        .catch((err: unknown) => this.#context.log.debug({ err }, "the sizes of messages could not be read"))
        .finally(() => {
          this.#progress?.resolve();
          this.#progress = undefined;
        });
    }
    const { promise } = this.#progress;
    await atMost(MAX_WAIT_MS, isBrief ? Promise.race([promise, this.#batch.promise]) : promise);
  }

  /** The durable consumers that are no queues. The scan starts again for a new one that needs scanned messages. */
  async natsConsumers(): Promise<readonly ConsumerState[]> {
    const { topology } = this.#context;
    const names = new Set(await this.#consumers?.consumerNames());
    for (const { name } of topology.queues()) names.delete(name);
    for (const [tenant, records] of topology.tenants())
      for (const { name } of records.queues()) names.delete(`${tenant}@${name}`);
    const reading = [...names].slice(0, MAX_NATS_CONSUMERS).map((name) => this.#consumers?.durableConsumer(name));
    const found = (await Promise.all(reading)).flatMap((state) =>
      state?.queueId === 0 && state.isLeaderless !== true ? state : [],
    );
    const added = found.filter(({ queue }) => !this.#natsConsumers.some((known) => known.queue === queue));
    if (added.length > 0) this.#index = undefined;
    this.#mustRestart ||= added.some((each) => each.pending + each.ackPending > 0 && each.ackFloor < this.#position);
    this.#natsConsumers = found;
    return found;
  }

  async #run(): Promise<void> {
    const { jetstream, headerScan, topology, lifetime } = this.#context;
    this.#credit(BUSY_SHARE);
    let state = await jetstream.streamState();
    while (!lifetime.hasEnded && performance.now() - this.#askedAt < WANTED_MS) {
      const { created, firstSequence, lastSequence, messages, bytes } = state;
      if (this.#mustRestart || created !== this.#created || lastSequence < this.#position) this.#restart(created);
      const above = Math.max(this.#position, firstSequence - 1);
      if (above >= lastSequence) break;
      if (this.#creditMs <= 0) {
        state = await this.#pause(state);
        continue;
      }
      const start = performance.now();
      const count = Math.min(BATCH_MESSAGES, lastSequence - above, Math.ceil((BATCH_BYTES * messages) / bytes) || 1);
      const listed = await headerScan.read(above, lastSequence, count);
      await topology.sync();
      await this.#add(listed.filter(({ sequence }) => sequence <= lastSequence));
      this.#position = Math.min(lastSequence, listed.at(-1)?.sequence ?? lastSequence);
      this.#creditMs -= Math.min(MAX_DEBT_MS, performance.now() - start);
      this.#batch.resolve();
      this.#batch = Promise.withResolvers();
    }
    for (const runs of this.#runs.values()) runs.trim(state.firstSequence);
  }

  #restart(created: string): void {
    this.#created = created;
    this.#mustRestart = false;
    this.#position = 0;
    this.#runs = new Map();
    this.#index = undefined;
  }

  async #pause(before: StreamState): Promise<StreamState> {
    this.#progress?.resolve();
    const loop = performance.eventLoopUtilization();
    if (!(await this.#context.lifetime.sleep(PAUSE_MS))) return before;
    const state = await this.#context.jetstream.streamState();
    const added = state.lastSequence - before.lastSequence;
    const removed = added - (state.messages - before.messages);
    const isBusy =
      added + removed > BUSY_MESSAGES_PER_PAUSE || performance.eventLoopUtilization(loop).utilization > BUSY_LOOP_RATIO;
    this.#credit(isBusy ? BUSY_SHARE : QUIET_SHARE);
    return state;
  }

  #credit(share: number): void {
    const now = performance.now();
    this.#creditMs = Math.min(MAX_CREDIT_MS, this.#creditMs + share * (now - this.#creditedAt));
    this.#creditedAt = now;
  }

  async #add(messages: readonly StoredMessage[]): Promise<void> {
    const targets = await new Slices().run(this.#targets(), OBJECT_COST);
    let matches = 0;
    for (const message of messages) {
      targets.some(message.subject, ({ runs, from, until }) => {
        if (message.sequence > from && message.sequence <= until) runs.add(message);
        matches++;
        return false;
      });
      if (matches < MAX_MATCHES_PER_TURN) continue;
      matches = 0;
      await this.#context.lifetime.sleep(0);
    }
  }

  /** Rebuilt after a change of the topology, which also drops the runs of deleted queues. */
  *#targets(): Generator<void, FilterIndex<Target>> {
    const { topology } = this.#context;
    const revision = topology.lastChange?.revision;
    if (this.#index !== undefined && this.#index.revision === revision) return this.#index.targets;
    const targets = new FilterIndex<Target>();
    const kept = new Map<number | string, SizeRuns>();
    const add = (
      key: number | string,
      filters: readonly string[],
      from = 0,
      until = Number.POSITIVE_INFINITY,
    ): void => {
      const runs = kept.get(key) ?? this.#runs.get(key) ?? new SizeRuns();
      kept.set(key, runs);
      for (const filter of filters) targets.add(filter, { runs, from, until });
    };
    for (const records of [topology, ...topology.tenants().values()])
      for (const queue of [...records.queues()])
        for (const { filters, from, until } of intervalsOf(records, queue))
          yield add(queue.level?.queueId ?? queue.id, filters, from, until);
    for (const { queue, filters } of this.#natsConsumers) add(queue, filters.length === 0 ? [">"] : filters);
    this.#runs = kept;
    this.#index = { revision, targets };
    return targets;
  }
}
