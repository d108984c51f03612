/** Applies all rules for applications to the snapshots of one virtual host. */

import type { Inspector } from "@amqp/core/ports";
import { OBJECT_COST, Slices } from "@amqp/util";
import type { ConsumerKind } from "./absence.ts";
import { Backlog } from "./backlog.ts";
import { DeadLetters } from "./dead-letters.ts";
import { Drops } from "./drops.ts";
import type { Finding, Periods } from "./finding.ts";
import { nearLimits } from "./limits.ts";
import { Losses } from "./losses.ts";
import { keysWithoutKept, NatsConsumers, outletReadings, withOutletExchanges } from "./nats-consumers.ts";
import { depthOf } from "./reading.ts";
import { entityReadings, queueReadings, type Read } from "./readings.ts";
import { lastErrorOf, Refusals } from "./refusals.ts";
import { Roles } from "./roles.ts";
import { type RouteSource, Routes } from "./routes.ts";
import type { Snapshot } from "./snapshot.ts";
import { Unroutable } from "./unroutable.ts";

/** A queue or entity that has had a consumer, by its labels as JSON. */
export type Consumed = readonly [key: string, kind: ConsumerKind];

export class Judge {
  readonly #periods: Periods;
  readonly #routes: Routes = new Routes();
  readonly #deadLetters: DeadLetters = new DeadLetters();
  readonly #drops: Drops;
  readonly #losses: Losses;
  readonly #unroutable: Unroutable;
  readonly #refusals: Refusals;
  readonly #natsConsumers: NatsConsumers;
  readonly #inherited: Map<string, ConsumerKind>;
  /** By labels, the longest first. Undefined before the first snapshot. */
  #backlogs: ReadonlyMap<string, Backlog> | undefined;

  /** `inherited`: what the previous topology leader knew. */
  constructor(periods: Periods, inherited: readonly Consumed[] = []) {
    this.#periods = periods;
    this.#inherited = new Map(inherited);
    this.#drops = new Drops(periods);
    this.#losses = new Losses(periods, this.#routes);
    this.#unroutable = new Unroutable(periods, this.#routes);
    this.#refusals = new Refusals(periods);
    this.#natsConsumers = new NatsConsumers(periods, this.#routes);
  }

  get consumed(): readonly Consumed[] {
    const consumed: Consumed[] = [];
    for (const [key, { absence }] of this.#backlogs ?? [])
      if (absence.lastConsumer !== undefined) consumed.push([key, absence.lastConsumer]);
    return consumed;
  }

  /** The messages that a growing backlog gains each second. */
  gainOf({ labels }: Finding): number {
    return this.#backlogs?.get(JSON.stringify(labels))?.growth.perSecond ?? 0;
  }

  /** See {@link Backlog.interrupt}. */
  interrupt(): void {
    for (const backlog of this.#backlogs?.values() ?? []) backlog.interrupt();
  }

  async judge(
    snapshot: Snapshot,
    inspector: RouteSource & Pick<Inspector, "queuesFor" | "nats">,
  ): Promise<readonly Finding[]> {
    const { vhost, at, queues } = snapshot;
    this.#routes.record(inspector, queues, at);
    const roles = new Roles(queues, this.#routes, (queue) => {
      const key = JSON.stringify({ vhost, queue });
      return (this.#backlogs?.get(key)?.absence.lastConsumer ?? this.#inherited.get(key)) !== undefined;
    });
    const readings = [
      ...(await queueReadings(snapshot, roles)),
      ...entityReadings(snapshot),
      ...outletReadings(snapshot),
    ];
    const waiting = withOutletExchanges(await new Slices().run(this.#record(readings), OBJECT_COST), snapshot);
    const keys = await keysWithoutKept(snapshot, inspector.nats);
    const drops = await this.#drops.judge(snapshot);
    const withError = (finding: Finding): Finding => {
      const lastedMs = at - (finding.since ?? at) + this.#periods.recentMs;
      return { ...finding, last_error: lastErrorOf(finding.labels, snapshot, Date.now() - lastedMs) };
    };
    return [
      ...(await this.#losses.judge(snapshot, roles, inspector)),
      ...[...waiting, ...drops].map(withError),
      ...this.#deadLetters.judge(snapshot, roles),
      ...(await this.#unroutable.judge({ ...snapshot, keys }, inspector)),
      ...(await this.#natsConsumers.judge(snapshot, inspector.nats)),
      ...this.#refusals.judge(snapshot),
      ...nearLimits(snapshot),
    ];
  }

  *#record(all: Read[]): Generator<void, readonly Finding[]> {
    const backlogs = new Map<string, Backlog>();
    const depth = ([, reading]: Read): number => (reading === undefined ? 0 : depthOf(reading));
    for (const [labels, reading] of all.sort((one, other) => depth(other) - depth(one))) {
      const key = JSON.stringify(labels);
      let backlog = this.#backlogs?.get(key);
      if (reading !== undefined) {
        // The messages of the first reading may be old. A queue that appears later was empty.
        backlog ??= new Backlog(labels, this.#periods, { ...reading, ...(this.#backlogs && { ready: 0, unacked: 0 }) });
        backlog.absence.lastConsumer ??= this.#inherited.get(key);
        this.#inherited.delete(key);
        backlog.record(reading);
      }
      if (backlog !== undefined) backlogs.set(key, backlog);
      yield;
    }
    this.#backlogs = backlogs;
    return [...backlogs.values()].flatMap(({ findings }) => findings);
  }
}
