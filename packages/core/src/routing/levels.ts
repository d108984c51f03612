/** Finds the priority level for a message, and has the leader declare it at its first use. */
import type { Queue, Topology } from "@amqp/topology";
import type { LeaderOperations } from "../gateways/rpc.ts";
import type { Log } from "../logger.ts";
import { levelName, maxPriority, ownPriority } from "../policies/priorities.ts";
import { shownName } from "../ports/records/shown-name.ts";
import type { Wait } from "./waiting-publishes.ts";

/** How long messages keep the default priority after NATS refused a level's consumer. */
const RETRY_DELAY_MS = 10_000;

export class Levels {
  readonly #topology: Topology;
  readonly #declare: LeaderOperations["declareLevel"];
  readonly #log: Log;
  /**
   * Queue → priority → the queue that stores it. A level in the cache is not enough: other gateways may not know it
   * yet.
   */
  readonly #known: Map<string, { readonly id: number; readonly targets: Map<number, string | Wait> }> = new Map();

  constructor(topology: Topology, declare: LeaderOperations["declareLevel"], log: Log) {
    this.#topology = topology;
    this.#declare = declare;
    this.#log = log;
  }

  /** The queues or levels that store the message; undefined if it has the default priority in all its queues. */
  targets(queues: readonly string[], priority: number): readonly string[] | Wait | undefined {
    const targets = queues.map((queue) => this.#target(queue, priority));
    if (!targets.every((target) => typeof target === "string")) return Promise.all(targets);
    return targets.every((target, index) => target === queues[index]) ? undefined : targets;
  }

  forget(queue: string): void {
    this.#known.delete(queue);
  }

  #target(name: string, wanted: number): string | Wait {
    const queue = this.#topology.queue(name);
    if (queue === undefined) return name;
    const priority = Math.min(wanted, maxPriority(queue));
    if (priority === ownPriority(queue)) return name;
    let known = this.#known.get(name);
    if (known?.id !== queue.id) {
      known = { id: queue.id, targets: new Map() };
      this.#known.set(name, known);
    }
    const target = known.targets.get(priority);
    if (target instanceof Promise || (target !== undefined && this.#topology.queue(target) !== undefined))
      return target;
    const declaring = this.#declareLevel(queue, priority, known.targets);
    known.targets.set(priority, declaring);
    return declaring;
  }

  async #declareLevel(queue: Queue, priority: number, targets: Map<number, string | Wait>): Promise<void> {
    const { name, id } = queue;
    const reason = await this.#declare({ queue: name, queueId: id, priority }).finally(() => targets.delete(priority));
    targets.set(priority, reason === undefined ? levelName(queue, priority) : name);
    if (reason === undefined) return;
    this.#log.warn(
      { queue: shownName(queue), priority, reason },
      "a priority level could not be created; its messages get the default priority",
    );
    setTimeout(() => targets.delete(priority), RETRY_DELAY_MS).unref();
  }
}
