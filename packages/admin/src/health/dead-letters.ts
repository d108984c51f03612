/** Follows the depth of the dead-letter queues in the virtual hosts that this gateway leads. The leader of `/` also has Service Bus. */
import type { RunningBroker } from "@amqp/broker";
import type { Inspector } from "@amqp/core/ports";
import { Rise } from "./rise.ts";
import type { Trouble } from "./troubles.ts";

interface Depth {
  readonly labels: Trouble["labels"];
  /** NaN if the queue cannot be counted now. */
  readonly messages: number;
  readonly consumers: number;
}

type Followed = Depth & { readonly rise: Rise };

export class DeadLetters {
  /** By virtual host, and then by labels. */
  readonly #followed: Map<string, ReadonlyMap<string, Followed>> = new Map();

  /** A dead-letter queue that has a consumer is being worked on. */
  get unattended(): readonly Followed[] {
    return [...this.#followed.values()]
      .flatMap((queues) => [...queues.values()])
      .filter(({ consumers }) => consumers === 0);
  }

  /** Counts the dead letters. Never rejects: a stream that cannot be read is a trouble of its own. */
  async count(broker: Pick<RunningBroker, "inspectors" | "entities">): Promise<void> {
    const unread = new Map(this.#followed);
    for (const { vhost, inspector } of broker.inspectors()) {
      if (inspector.leads !== true) continue;
      const depths = await Promise.all([ofQueues(vhost, inspector), vhost === "/" ? ofEntities(broker) : []]).catch(
        () => undefined,
      );
      if (depths === undefined) continue;
      unread.delete(vhost);
      this.#record(vhost, depths.flat());
    }
    // A rise is reported to its end, even if another gateway leads by then.
    for (const [vhost, queues] of unread) {
      for (const { rise } of queues.values()) rise.record();
      if (![...queues.values()].some(({ rise }) => rise.recent > 0)) this.#followed.delete(vhost);
    }
  }

  #record(vhost: string, depths: readonly Depth[]): void {
    const before = this.#followed.get(vhost);
    const followed = depths.map((depth) => {
      const key = JSON.stringify(depth.labels);
      // The messages of the first count may be old. A queue that appears later was empty.
      const rise = before?.get(key)?.rise ?? new Rise(before === undefined ? depth.messages : 0);
      rise.record(Number.isNaN(depth.messages) ? undefined : depth.messages);
      return [key, { ...depth, rise }] as const;
    });
    this.#followed.set(vhost, new Map(followed));
  }
}

async function ofQueues(vhost: string, inspector: Inspector): Promise<readonly Depth[]> {
  const names = inspector.deadLetterQueues?.();
  if (names === undefined || names.size === 0) return [];
  const { items } = await inspector.queues({ allowUncounted: true, only: names });
  return items.map(({ name: queue, ready, unacked, consumers }) => ({
    labels: { vhost, queue },
    messages: ready + unacked,
    consumers,
  }));
}

async function ofEntities(broker: Pick<RunningBroker, "entities">): Promise<readonly Depth[]> {
  return (await broker.entities()).map(({ path, deadLetter }) => ({
    labels: { entity: path },
    messages: deadLetter,
    consumers: 0,
  }));
}
