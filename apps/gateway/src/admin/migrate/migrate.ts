/** Reports on a running RabbitMQ, imports its definitions, and follows its queues. */
import { setTimeout as sleep } from "node:timers/promises";
import type { RunningBroker } from "@amqp/broker";
import { BootError } from "../../boot-error.ts";
import { declare, withPlan } from "../../cli/definitions.ts";
import { escapeLine, print, printError, printJson, printTable, warn, withProgress } from "../../cli/output.ts";
import type { Definitions } from "../definitions/format.ts";
import { type Plan, phasesOf } from "../definitions/import.ts";
import { Mover, type QueueProgress } from "./mover.ts";
import type { LiveQueue, RabbitMq } from "./rabbitmq.ts";
import { type Finding, findingsIn, isRemoteShovel, labelOf, mayRead, whyItStays } from "./report.ts";

const POLL_INTERVAL_MS = 500;
const DISCOVERY_INTERVAL_MS = 10_000;
/** With `untilEmpty`, the polls without progress after which the queues count as empty, and after which a failure is final. */
const IDLE_POLLS = 2;
const FAILED_POLLS = 60;
const BAR_WIDTH = 24;

export interface MigrateOptions {
  readonly run?: true;
  readonly force?: true;
  readonly untilEmpty?: true;
  readonly skipDefinitions?: true;
  readonly shovels?: true;
  readonly amqpUrl?: string;
  /** Selects the queues whose messages are moved. */
  readonly selects: (queue: LiveQueue) => boolean;
  readonly json?: true;
}

/** Prints the report. With `run`, imports the definitions. Its mover has started. @throws BootError */
export async function prepare(
  broker: RunningBroker,
  rabbit: RabbitMq,
  options: MigrateOptions,
): Promise<{ readonly isRefused: boolean; readonly mover: Mover | undefined }> {
  const snapshot = await rabbit.snapshot();
  const { overview } = snapshot;
  const uri = options.run || options.amqpUrl !== undefined ? rabbit.amqpUri(overview, options.amqpUrl) : undefined;
  const leftOut = options.shovels ? [] : snapshot.definitions.parameters.filter(isRemoteShovel);
  const parameters = snapshot.definitions.parameters.filter((each) => !leftOut.includes(each));
  const queues = snapshot.queues.filter(options.selects);
  const reader = uri?.user ?? rabbit.user;
  const movable = queues.filter(
    (queue) => whyItStays(queue) === undefined && mayRead(snapshot.definitions, reader, queue.vhost),
  );
  // A resumed migration must not undo a change of a password or of rights.
  const present = new Set((await broker.users?.list())?.map(({ name }) => name));
  const kept = snapshot.definitions.users.filter(({ name }) => present.has(name)).map(({ name }) => name);
  const imported = { ...withoutUsers(snapshot.definitions, present), parameters };
  const isRefused = await withPlan(broker, imported, {}, async (plan) => {
    const { problems, notes } = options.skipDefinitions ? { problems: [], notes: [] } : plan;
    const findings: readonly Finding[] = [
      ...problems.map((text) => ({ kind: "refused", text }) as const),
      ...findingsIn({ ...snapshot, queues }, reader),
      ...kept.map(
        (name) => ({ kind: "stays", text: `user ${name}: it exists here, and keeps its password and rights` }) as const,
      ),
      ...leftOut.map(
        (shovel) =>
          ({
            kind: "stays",
            text: `shovel ${labelOf(shovel)}: it would run on both brokers; pass --shovels to import it`,
          }) as const,
      ),
      ...notes.map((text) => ({ kind: "changes", text }) as const),
    ];
    const definitions = options.skipDefinitions ? 0 : countNew(plan);
    const messages = movable.reduce((sum, queue) => sum + (queue.messages ?? 0), 0);
    const version = overview.rabbitmq_version;
    if (options.json) printJson({ version, definitions, queues: movable.length, messages, findings });
    else {
      for (const { kind, text } of findings)
        print(escapeLine(`${kind}: ${text}`), kind === "refused" ? "red" : undefined);
      print(
        `RabbitMQ ${version}: ${definitions} definitions to import, about ${messages} messages in ${movable.length} queues to move`,
        "bold",
      );
    }
    if (options.run && problems.length === 0 && definitions > 0) await declare(plan, definitions);
    return problems.length > 0;
  });
  if (!options.run || isRefused || uri === undefined) return { isRefused, mover: undefined };
  const mover = new Mover({
    broker,
    uri,
    clusterName: options.amqpUrl === undefined ? overview.cluster_name : undefined,
    isForced: options.force === true,
    changed: (queue, { reason }) => reason !== undefined && warn(escapeLine(`queue ${queue} waits: ${reason}`)),
  });
  await mover.follow(movable);
  return { isRefused, mover };
}

/** Moves messages until `signal` is aborted, and prints what was moved. Resolves to whether no queue is waiting. */
export async function follow(
  broker: RunningBroker,
  rabbit: RabbitMq,
  mover: Mover,
  options: MigrateOptions,
  signal: AbortSignal,
): Promise<boolean> {
  printError(options.untilEmpty ? "moving messages" : "moving messages until Ctrl-C; run the same command to resume");
  const ended = new AbortController();
  const stopped = AbortSignal.any([signal, ended.signal]);
  void discover(broker, rabbit, mover, options, stopped);
  let last = mover.progress;
  try {
    await withProgress("moving", async (told) => {
      for (let idle = 0; await paused(POLL_INTERVAL_MS, stopped); ) {
        // A stop must not wait for a RabbitMQ that does not answer.
        const isCounted = await Promise.race([
          mover.poll().then(() => true),
          paused(DISCOVERY_INTERVAL_MS, stopped).then(() => false),
        ]);
        const progress = mover.progress;
        idle = isCounted && totalOf(progress, "forwarded") === totalOf(last, "forwarded") ? idle + 1 : 0;
        last = progress;
        told(toBar(totalOf(progress, "forwarded"), totalOf(progress, "left")));
        const isSettled = progress.every(
          ({ state, left, hasConsumers }) => hasConsumers || (state === "running" && left === 0),
        );
        if (options.untilEmpty && idle >= (isSettled ? IDLE_POLLS : FAILED_POLLS)) return;
      }
    });
  } finally {
    ended.abort();
    await mover.close();
  }
  const before = new Map(last.map((queue) => [labelOf(queue), queue.left + queue.forwarded]));
  const rows = mover.progress.map((queue) => {
    const { vhost, name, forwarded, reason = "" } = queue;
    return [vhost, name, forwarded, Math.max(0, (before.get(labelOf(queue)) ?? 0) - forwarded), reason];
  });
  printTable(["vhost", "queue", "moved", "left", "waits because"], rows);
  return last.every(({ state }) => state === "running");
}

/** Follows the queues that are declared and deleted on RabbitMQ meanwhile. Never rejects. */
async function discover(
  broker: RunningBroker,
  rabbit: RabbitMq,
  mover: Mover,
  options: MigrateOptions,
  signal: AbortSignal,
): Promise<void> {
  let warned: string | undefined;
  while (await paused(DISCOVERY_INTERVAL_MS, signal)) {
    try {
      const queues = (await rabbit.queues()).filter(
        (queue) => options.selects(queue) && whyItStays(queue) === undefined,
      );
      const unknown = queues.filter((queue) => !mover.has(queue));
      const definitions = unknown.length === 0 ? undefined : await rabbit.definitions();
      const added = unknown.filter(({ vhost }) => definitions && mayRead(definitions, mover.user, vhost));
      if (definitions !== undefined && added.length > 0 && !options.skipDefinitions)
        await withPlan(broker, onlyOf(added, definitions), {}, async (plan) => {
          if (plan.problems.length > 0) throw new BootError(plan.problems.join("; "));
          await declare(plan, countNew(plan));
        });
      if (!signal.aborted) await mover.follow(queues.filter((queue) => mover.has(queue) || added.includes(queue)));
    } catch (error) {
      const { message } = error as Error;
      if (message !== warned && !signal.aborted) warn(escapeLine(`new queues are not followed: ${message}`));
      warned = message;
    }
  }
}

/** These queues with their bindings, and the exchanges of those. What was changed here since the import stays. */
function onlyOf(added: readonly LiveQueue[], all: Definitions): Definitions {
  const labels = new Set(added.map(labelOf));
  const bindings = all.bindings.filter(
    ({ vhost, destination: name, destination_type: type }) => type === "queue" && labels.has(labelOf({ vhost, name })),
  );
  const sources = new Set(bindings.map(({ vhost, source: name }) => labelOf({ vhost, name })));
  return {
    ...{ parameters: [], global_parameters: [], policies: [], operatorPolicies: [], vhosts: [], others: new Map() },
    ...{ users: [], permissions: [], topic_permissions: [] },
    queues: all.queues.filter((queue) => labels.has(labelOf(queue))),
    exchanges: all.exchanges.filter((exchange) => sources.has(labelOf(exchange))),
    bindings,
  };
}

function withoutUsers(all: Definitions, names: ReadonlySet<string>): Definitions {
  return {
    ...all,
    users: all.users.filter(({ name }) => !names.has(name)),
    permissions: all.permissions.filter(({ user }) => !names.has(user)),
    topic_permissions: all.topic_permissions.filter(({ user }) => !names.has(user)),
  };
}

function countNew(plan: Plan): number {
  return phasesOf(plan)
    .flat()
    .filter(({ state }) => state === "new").length;
}

function totalOf(progress: readonly QueueProgress[], count: "forwarded" | "left"): number {
  return progress.reduce((sum, queue) => sum + queue[count], 0);
}

function toBar(moved: number, left: number): string {
  const filled = left === 0 ? BAR_WIDTH : Math.floor((BAR_WIDTH * moved) / (moved + left));
  return `[${"#".repeat(filled).padEnd(BAR_WIDTH, "-")}] ${moved} moved, ${left} left`;
}

/** Resolves to false if the signal has ended the pause. */
function paused(delayMs: number, signal: AbortSignal): Promise<boolean> {
  return sleep(delayMs, true, { signal }).catch(() => false);
}
