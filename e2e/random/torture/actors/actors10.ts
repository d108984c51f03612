// Actors of AMQP 1.0, under the same laws and on the same queues as those of AMQP 0-9-1: one publishes where each
// message says, one consumes and settles in every way.
import { encodeMessage, Message, SenderSettleMode } from "@amqp/codec10";
import type { IncomingDelivery, Receiver, Sender, StateInput } from "@amqp/engine10";
import { type Delivery, type Life, now, type Publish, type Settlement } from "../../../harness/laws/history.ts";
import type { Random } from "../../../harness/random.ts";
import { CONSUMED_QUEUES, EXCHANGES, NO_ACK_QUEUES, QUEUES, QUICK_QUEUE, type World } from "../world.ts";
import { Client10 } from "./client10.ts";
import { bodyOf, idOf } from "./publisher.ts";

export async function publisher10(world: World, random: Random, name: string, perSecond: number): Promise<void> {
  let total = 0;
  for (let life = 0; !world.isStopping; life++) {
    const unanswered = new Set<Publish>();
    const gateway = random.integer(0, world.gateways - 1);
    const client = await Client10.attach(world, gateway, "sender", { target: { type: "target" } }, (event) => {
      if (event.type !== "outcome") return;
      for (const { context } of event.deliveries) {
        const publish = context as Publish;
        unanswered.delete(publish);
        // Released: no queue takes it, or nobody knows.
        if (event.state.type === "released") continue;
        publish.answered = now();
        publish.outcome = event.state.type === "accepted" ? "acked" : "nacked";
      }
    });
    if (client === undefined) {
      await world.pause(200);
      continue;
    }
    const link = client.link as Sender;
    const lasts = now() + random.integer(3_000, 30_000);
    for (let place = 0; client.isOpen && now() < lasts && !world.isStopping;) {
      const batch = random.integer(1, 20);
      for (let left = batch; left > 0 && link.credit > 0; left--) {
        const exchange = random.chance(0.25) ? "" : random.pick(Object.keys(EXCHANGES));
        const routingKey = exchange === "" ? random.pick(QUEUES) : world.routingKey(random, exchange);
        const which = { id: `${name}-${total++}`, channel: `${name}/${life}`, place: ++place, exchange, routingKey };
        const priority = world.priority(random);
        const publish: Publish = { ...which, priority, mandatory: false, gateway, sent: now(), outcome: "unknown" };
        world.history.publishes.push(publish);
        unanswered.add(publish);
        const to = exchange === "" ? `/queues/${routingKey}` : `/exchanges/${exchange}/${routingKey}`;
        const body = bodyOf(publish.id, random.integer(0, 1_000));
        link.send(
          Buffer.from(`${place}`),
          encodeMessage({ header: { durable: true, priority }, properties: { to }, body }),
          publish,
        );
      }
      await world.pause((batch * 1000) / perSecond);
    }
    for (let waited = 0; unanswered.size > 0 && client.isOpen && waited < 40_000; waited += 20) {
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    if (unanswered.size > 0 && client.isOpen) {
      world.complain(`${unanswered.size} transfers at gateway ${gateway} are not settled for 40 s`);
    }
    client.destroy();
  }
}

/** How a delivery is settled, and what the laws call it. */
type How = readonly [StateInput, Exclude<Settlement, "sent">];

const OUTCOMES: readonly [How, ...How[]] = [
  [{ type: "accepted" }, "ack"],
  [{ type: "released" }, "requeue"],
  [{ type: "modified", deliveryFailed: true }, "requeue"],
  [{ type: "rejected" }, "discard"],
];

/** Finds where a message was published by its id: one of AMQP 1.0 does not say. */
export function publishesOf({ history: { publishes } }: World): (id: string) => Publish | undefined {
  const published = new Map<string, Publish>();
  let known = 0;
  return (id) => {
    for (; known < publishes.length; known++)
      published.set((publishes[known] as Publish).id, publishes[known] as Publish);
    return published.get(id);
  };
}

/** With `noAck` the broker sends its transfers settled. */
export async function consumer10(world: World, random: Random, name: string, noAck = false): Promise<void> {
  const publishOf = publishesOf(world);
  for (let number = 0; !world.isStopping; number++) {
    const [queue, gateway] = [
      random.pick(noAck ? NO_ACK_QUEUES : CONSUMED_QUEUES),
      random.integer(0, world.gateways - 1),
    ];
    const held = new Map<IncomingDelivery, Delivery>();
    const life: Life = { consumer: `${name}/${number}`, queue, noAck, gateway, from: now(), inOrder: false };
    world.history.lives.push(life);
    const fields = { source: { address: queue }, ...(noAck ? { sndSettleMode: SenderSettleMode.SETTLED } : {}) };
    const client = await Client10.attach(world, gateway, "receiver", fields, (event) => {
      if (event.type !== "delivery") return;
      const message = new Message(event.message);
      const id = idOf(Buffer.from(message.data ?? []));
      const publish = id === undefined ? undefined : publishOf(id);
      if (id === undefined || publish === undefined) {
        world.complain(`a message from '${queue}' is not what was published`);
        return;
      }
      const { exchange, routingKey } = publish;
      const redelivered = message.header?.firstAcquirer === false;
      const about = { id, queue, exchange, routingKey, redelivered, gateway, consumer: life.consumer };
      const delivery: Delivery = { ...about, consumerSent: life.from, at: now() };
      world.history.deliveries.push(delivery);
      if (noAck) {
        delivery.settlement = "sent";
        delivery.settledAt = delivery.at;
        if (life.leaving === undefined) event.link.grant(1);
      } else held.set(event, delivery);
    });
    if (client !== undefined) {
      void client.ended.then((inOrder) => end(life, inOrder));
      await work(world, random, client, held);
      life.leaving ??= now();
      if (random.chance(0.7) || queue === QUICK_QUEUE) {
        // A client drops the transfers that arrive after its detach, and settled ones do not come again.
        if (noAck) await client.drain();
        await client.detach();
      } else client.destroy();
    }
    // A link that never attached had no credit, so no message was lost with it.
    end(life, noAck && client === undefined);
    await world.pause(100);
  }
}

/** Gives credit and settles what comes, for a while. */
async function work(
  world: World,
  random: Random,
  client: Client10,
  held: Map<IncomingDelivery, Delivery>,
): Promise<void> {
  const link = client.link as Receiver;
  const credit = random.pick([1, 5, 20, 100]);
  const until = now() + random.integer(500, 12_000);
  link.grant(credit);
  while (!world.isStopping && client.isOpen && now() < until) {
    await world.pause(random.integer(0, 300));
    for (const [incoming, delivery] of [...held]) {
      if (!client.isOpen || random.chance(0.1)) continue;
      const [state, settlement] = random.chance(0.8) ? OUTCOMES[0] : random.pick(OUTCOMES);
      held.delete(incoming);
      delivery.settlement = settlement;
      delivery.settledAt = now();
      incoming.settle(state);
      link.grant(1);
    }
  }
}

function end(life: Life, inOrder: boolean): void {
  if (life.ended !== undefined) return;
  life.leaving ??= now();
  life.ended = now();
  life.inOrder = inOrder;
}
