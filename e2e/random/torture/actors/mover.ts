// An actor that moves messages from one queue to another in transactions of AMQP 1.0, and commits or rolls back. It
// ends without a word at any moment: on its own, or with its gateway.
import { Message } from "@amqp/codec10";
import type { Receiver } from "@amqp/engine10";
import { type Delivery, now, type Publish, type Transaction } from "../../../harness/laws/history.ts";
import type { Random } from "../../../harness/random.ts";
import { type Taken, Transactor } from "../../../harness/transactor.ts";
import { MOVED_QUEUES, type World } from "../world.ts";
import { publishesOf } from "./actors10.ts";
import { ALLOWED } from "./client10.ts";
import { bodyOf, idOf } from "./publisher.ts";

/** Most messages that one transaction takes, and most that it publishes. */
const MOST = 8;

export async function mover(world: World, random: Random, name: string): Promise<void> {
  const publishOf = publishesOf(world);
  for (let life = 0; !world.isStopping; life++) {
    const gateway = random.integer(0, world.gateways - 1);
    const port = world.portOf(gateway);
    const client =
      port === undefined
        ? undefined
        : await Transactor.connect(port, undefined, world.namespace.login).catch(() => undefined);
    if (client !== undefined) {
      const crash = (): void => client.destroy();
      const lasts = setTimeout(crash, random.integer(500, 15_000));
      world.stopping.signal.addEventListener("abort", crash);
      if (world.isStopping) crash();
      await new Mover(world, random, `${name}/${life}`, gateway, publishOf).move(client).catch((error) => {
        const { condition, message } = error as { readonly condition?: string; readonly message?: string };
        const isAllowed = condition === undefined ? message === "the connection is over" : ALLOWED.includes(condition);
        if (!isAllowed) world.complain(`a transaction at gateway ${gateway}: ${condition ?? error}`);
      });
      clearTimeout(lasts);
      world.stopping.signal.removeEventListener("abort", crash);
      crash();
    }
    await world.pause(100);
  }
}

/** One life of it. */
class Mover {
  readonly #world: World;
  readonly #random: Random;
  readonly #name: string;
  readonly #gateway: number;
  readonly #publishOf: (id: string) => Publish | undefined;
  #place = 0;

  constructor(
    world: World,
    random: Random,
    name: string,
    gateway: number,
    publishOf: (id: string) => Publish | undefined,
  ) {
    this.#world = world;
    this.#random = random;
    this.#name = name;
    this.#gateway = gateway;
    this.#publishOf = publishOf;
  }

  /** Until its connection is over. */
  async move(client: Transactor): Promise<never> {
    const random = this.#random;
    const [source, target] = random.chance(0.5) ? MOVED_QUEUES : [...MOVED_QUEUES].reverse();
    if (source === undefined || target === undefined) throw new Error("no queues");
    const began = now();
    const receiver = await client.receiver(`/queues/${source}`, 0);
    const sender = await client.sender(`/queues/${target}`);
    for (;;) {
      const taken = await this.#take(client, receiver, source, began);
      const txnId = await client.declare();
      const deliveries = taken.map(([, delivery]) => delivery);
      const published: Publish[] = [];
      const transaction: Transaction = {
        ...{ taken: deliveries, published, gateway: this.#gateway, outcome: "rolled back" },
      };
      this.#world.history.transactions.push(transaction);
      for (const [{ delivery }] of taken)
        delivery.settle({ type: "transactional-state", txnId, outcome: { type: "accepted" } });
      end(deliveries, "requeue");
      for (let left = random.integer(1, MOST); left > 0; left--) {
        const publish = this.#publish(target);
        published.push(publish);
        const outcome = await client.send(sender, bodyOf(publish.id, 0).toString(), txnId);
        if (outcome?.type !== "accepted") throw new Error(`a message comes to ${outcome?.type}`);
      }
      const commits = random.chance(0.75);
      if (commits) {
        transaction.outcome = "unknown";
        end(deliveries, "ack");
        // Often before the answer: then only the queues tell what became of it.
        if (random.chance(0.15)) setTimeout(() => client.destroy(), random.integer(0, 30));
      }
      const answer = await client.discharge(txnId, !commits);
      const isCommitted = commits && answer.type === "accepted";
      transaction.outcome = isCommitted ? "committed" : "rolled back";
      transaction.answered = now();
      if (!isCommitted) end(deliveries, "requeue");
      for (const delivery of deliveries) if (isCommitted) delivery.syncedAt = transaction.answered;
      for (const publish of published) {
        publish.outcome = isCommitted ? "acked" : "nacked";
        publish.answered = transaction.answered;
      }
    }
  }

  /** Asks for as many as it waits for, so that each is noted when it comes. */
  async #take(
    client: Transactor,
    receiver: Receiver,
    queue: string,
    consumerSent: number,
  ): Promise<(readonly [Taken, Delivery])[]> {
    const all: (readonly [Taken, Delivery])[] = [];
    const count = this.#random.integer(1, MOST);
    receiver.grant(count);
    while (all.length < count) {
      const taken = await client.take(receiver);
      const message = new Message(taken.delivery.message);
      const id = idOf(Buffer.from(message.data ?? []));
      const publish = id === undefined ? undefined : this.#publishOf(id);
      if (publish === undefined) throw new Error(`a message from '${queue}' is not what was published`);
      const redelivered = message.header?.firstAcquirer === false;
      const { exchange, routingKey } = publish;
      const delivery: Delivery = {
        ...{ id: publish.id, queue, exchange, routingKey, redelivered, gateway: this.#gateway },
        ...{ consumer: this.#name, consumerSent, at: now() },
      };
      this.#world.history.deliveries.push(delivery);
      all.push([taken, delivery]);
    }
    return all;
  }

  #publish(queue: string): Publish {
    const place = ++this.#place;
    const publish: Publish = {
      ...{ id: `${this.#name}-${place}`, channel: this.#name, place, exchange: "", routingKey: queue },
      ...{ mandatory: false, gateway: this.#gateway, sent: now(), outcome: "unknown" as const },
    };
    this.#world.history.publishes.push(publish);
    return publish;
  }
}

function end(deliveries: readonly Delivery[], settlement: "ack" | "requeue"): void {
  for (const delivery of deliveries) {
    delivery.settlement = settlement;
    delivery.settledAt = now();
  }
}
