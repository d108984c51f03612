// Declares a run's topology and fills its parked queues: at the start, and again after a storage fault, as applications
// do.
import { setTimeout as sleep } from "node:timers/promises";
import { now, type Operation, type Publish } from "../../harness/laws/history.ts";
import { PATIENCE, until } from "../../harness/patience.ts";
import type { Random } from "../../harness/random.ts";
import type { Answer, Peer } from "./actors/peer.ts";
import { bodyOf, confirmsTo } from "./actors/publisher.ts";
import { bindQueue, declareExchange, declareQueue } from "./actors/topologist.ts";
import { CHURNED_EXCHANGE, CHURNED_QUEUES, EXCHANGES, QUEUES, type World } from "./world.ts";

const BACKLOG_MESSAGES = 3;
const RETRY_DELAY_MS = 250;

/** `name` is unique to the call, and prefixes its message ids. Throws if the broker makes no progress. */
export async function prepare(world: World, random: Random, name: string, parked: readonly string[]): Promise<void> {
  const hasIds = world.setup.routingKeys === "ids";
  const parkedBindings = hasIds ? parked.map((queue) => ({ queue, exchange: "t-topic", key: `${queue}.*` })) : [];
  const steps: ((peer: Peer) => Promise<Answer>)[] = [
    ...Object.keys(EXCHANGES).map((exchange) => (peer: Peer) => declareExchange(world, peer, exchange)),
    ...[...QUEUES, ...parked].map((queue) => (peer: Peer) => declareQueue(world, peer, queue)),
    ...[...lastingBindings(world), ...parkedBindings].map((binding) => (peer: Peer) => bindQueue(world, peer, binding)),
  ];
  let peer: Peer | undefined;
  for (const step of steps) {
    await retry(async () => {
      if (peer === undefined) {
        peer = await world.connect(random, {});
        await peer?.ask(1, "channel.open", {});
      }
      if (peer !== undefined && (await step(peer)).kind === "ok") return true;
      peer?.destroy();
      peer = undefined;
      return false;
    }, "declare the topology");
  }
  peer?.destroy();
  let attempt = 0;
  await retry(() => park(world, random, `${name}/${attempt++}`, parked), "confirm the parked backlogs");
}

/** The bindings that were made and not removed, between queues and exchanges that no actor deletes. */
function lastingBindings({ history }: World): Operation[] {
  const latest = new Map<string, Operation>();
  for (const operation of history.operations) {
    const { kind, queue, exchange, key } = operation;
    const lasts = QUEUES.includes(queue) && !CHURNED_QUEUES.includes(queue) && exchange !== CHURNED_EXCHANGE;
    if (lasts && (kind === "bind" || kind === "unbind")) latest.set(`${queue} ${exchange} ${key}`, operation);
  }
  return [...latest.values()].filter(({ kind }) => kind === "bind");
}

/** Resolves to whether every message was confirmed. */
async function park(world: World, random: Random, channel: string, parked: readonly string[]): Promise<boolean> {
  const unanswered = new Map<number, Publish>();
  const peer = await world.connect(random, confirmsTo(unanswered, new Map(), world));
  if (peer === undefined) return false;
  await peer.ask(1, "channel.open", {});
  await peer.ask(1, "confirm.select", {});
  for (const queue of parked.flatMap((each) => Array<string>(BACKLOG_MESSAGES).fill(each))) {
    const place = unanswered.size + 1;
    const to =
      world.setup.routingKeys === "ids"
        ? { exchange: "t-topic", routingKey: `${queue}.${place}` }
        : { exchange: "", routingKey: queue };
    const which = { id: `${channel}-${place}`, channel, place, gateway: peer.gateway };
    const publish: Publish = { ...which, ...to, mandatory: false, sent: now(), outcome: "unknown" };
    world.history.publishes.push(publish);
    unanswered.set(place, publish);
    peer.publish(1, to, bodyOf(publish.id, 100));
  }
  const publishes = [...unanswered.values()];
  await until(() => unanswered.size === 0 || !peer.isOpen);
  peer.destroy();
  return publishes.every(({ outcome }) => outcome === "acked");
}

async function retry(attempt: () => Promise<boolean>, goal: string): Promise<void> {
  for (const end = now() + PATIENCE; !(await attempt()); await sleep(RETRY_DELAY_MS)) {
    if (now() > end) throw new Error(`the broker did not ${goal} within ${PATIENCE} ms`);
  }
}
