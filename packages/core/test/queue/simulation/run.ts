// One seeded run: random clients and faults on several gateways, then a quiet end in which every message is accounted for.
import type { Queue, QueuePolicy } from "@amqp/topology";
import { randomOf } from "../../../../../e2e/random/torture/random.ts";
import { Credit } from "../../../src/ports/credit.ts";
import type { Delivery, Outcome } from "../../../src/ports/message.ts";
import { Cluster, type Gateway, subjectOf } from "./cluster.ts";
import { Laws } from "./laws.ts";

const STEPS = 45;
const LIMIT = 6;
/** A lease, the detection of a lost pull, and a takeover. */
const QUIET_MS = 10_000;
const TIMEOUT_MS = 600_000;
const deadLetter = { exchange: "dead" };

const POLICIES: Record<string, QueuePolicy | undefined> = {
  plain: undefined,
  "dead letters": { deadLetter },
  "single active": { isSingleActive: true },
  priorities: { maxPriority: 2 },
  "drop-head": { maxLength: LIMIT, deadLetter },
  "reject-publish": { maxLength: LIMIT, overflow: "reject-publish" },
};

interface Consumer {
  readonly gateway: Gateway;
  readonly credit: Credit;
  cancel(): void;
}

/** `isReplicated`: the queue has no checkpoints, as a quorum queue, or one beside a gateway of an earlier release. */
export async function simulate(
  seed: number,
  isReplicated = seed % 3 === 0,
): Promise<{ violations: readonly string[]; trace: readonly string[] }> {
  const run = new Run(seed, isReplicated);
  const hasEnded = await run.cluster.time
    .run(run.play(), TIMEOUT_MS)
    .catch((error) => run.laws.violations.push(`${error}`));
  run.laws.require(hasEnded !== false, "the run did not end");
  for (const gateway of run.cluster.gateways) gateway.state = "dead";
  return { violations: [...run.laws.violations, ...run.cluster.errors], trace: run.laws.trace };
}

class Run {
  readonly cluster: Cluster;
  readonly laws = new Laws();
  readonly #kind: string;
  /** Only faults that an owner's memory survives, or that hand it over. */
  readonly #isGentle: boolean;
  #consumers: Consumer[] = [];
  #held: { gateway: Gateway; delivery: Delivery; credit?: Credit | undefined }[] = [];
  #active: Consumer | undefined;
  #disturbedUntil = 0;
  readonly #publishing: Map<Gateway, Promise<unknown>> = new Map();

  constructor(seed: number, isReplicated: boolean) {
    const random = randomOf(seed, "queue");
    this.#kind = random.pick(Object.keys(POLICIES));
    this.#isGentle = random.chance(0.4);
    const base = {
      state: "ready",
      type: "classic",
      durable: true,
      exclusive: null,
      from: 0,
      epoch: isReplicated ? undefined : "epoch",
      policy: POLICIES[this.#kind],
    };
    const queue = { ...base, name: "q", id: 1, durable: random.chance(0.6) } as Queue;
    const levels = (this.#kind === "priorities" ? [1, 2] : []).map(
      (priority) =>
        ({ ...base, name: `p${priority}`, id: 1 + priority, level: { queue: "q", queueId: 1, priority } }) as Queue,
    );
    this.cluster = new Cluster(random, [queue, ...levels]);
  }

  get #serving(): Gateway[] {
    return this.cluster.gateways.filter(({ isServing }) => isServing);
  }

  async play(): Promise<void> {
    const { random, time, stream } = this.cluster;
    this.#note(this.#kind);
    for (let count = random.pick([1, 2, 2, 3]); count > 0; count--) this.#start();
    for (let step = 0; step < STEPS; step++) {
      const gateway = this.#serving.length > 0 ? random.pick(this.#serving) : this.#start();
      if (random.chance(0.15)) this.#fault(gateway);
      else this.#act(gateway);
      if (random.chance(0.2)) stream.flush();
      const owners = this.cluster.gateways.filter((each) => each.isServing && each.queue.claim.owner !== undefined);
      this.laws.require(owners.length <= 1, "two gateways own the queue");
      await time.sleep(random.pick([0, 0, 0.3, 0.3, 1, 1, 3, 3, 10, 40, 40, 1_200]));
    }
    this.cluster.loss = { frames: 0, deliveries: 0 };
    await time.sleep(QUIET_MS);
    await this.#end();
  }

  #note(text: string): void {
    this.laws.trace.push(`${this.cluster.time.now.toFixed(2)} ${text}`);
  }

  #start(): Gateway {
    const gateway = this.cluster.start();
    gateway.voided = () => {
      this.laws.voided(gateway);
      for (const held of this.#held.filter((each) => each.gateway === gateway)) this.#settle(held, "release");
    };
    return gateway;
  }

  #act(gateway: Gateway): void {
    const { random } = this.cluster;
    const held = this.#held.filter((each) => each.gateway === gateway);
    const own = this.#consumers.filter((each) => each.gateway === gateway);
    // Without readers, the limit decides alone how many messages are stored.
    const reads = this.#kind !== "reject-publish";
    const action = random.pick([
      "publish",
      "publish",
      "settle",
      "settle",
      "settle",
      "consume",
      "cancel",
      "get",
      "count",
      "take back",
    ]);
    if (action === "publish") for (let count = random.pick([1, 2, 5]); count > 0; count--) this.#publish(gateway);
    else if (action === "consume" && reads) this.#consume(gateway);
    else if (action === "get" && reads) void this.#get(gateway).catch(() => undefined);
    else if (action === "count") void gateway.queue.count().catch(() => undefined);
    else if (action === "cancel" && own.length > 0) this.#cancel(random.pick(own));
    else if (action === "take back" && own.length > 0) this.#takeCreditBack(random.pick(own));
    else
      for (const each of held)
        if (random.chance(0.6))
          this.#settle(
            each,
            random.pick(["complete", "complete", "complete", "requeue", "requeue", "release", "discard"]),
          );
  }

  #fault(gateway: Gateway): void {
    const { cluster } = this;
    const { random } = cluster;
    const gentle = ["lose frames", "lose deliveries", "purge", "new leader", "stop", "start", "pause", "lose consumer"];
    const hard = ["crash", "freeze", "kill server", "election", "disconnect"];
    if (cluster.records[0].epoch !== undefined) {
      gentle.push("lose consumer", "stop");
      hard.push("checkpoints");
    }
    const fault = random.pick(this.#isGentle ? gentle : [...gentle, ...hard, ...hard]);
    this.#note(`${fault} ${gateway.self}`);
    this.laws.hasLostMemory ||= hard.includes(fault);
    if (fault === "lose frames" || fault === "lose deliveries") {
      const kind = fault === "lose frames" ? "frames" : "deliveries";
      // A stop waits only two seconds for its owner and for JetStream.
      if (this.#isGentle && cluster.gateways.some(({ state }) => state === "stopping")) return;
      cluster.loss[kind] = 0.3;
      cluster.time.after(random.pick([5, 50, 500]), () => {
        cluster.loss[kind] = 0;
      });
      this.#disturbedUntil = cluster.time.now + 6_000;
    } else if (fault === "purge") cluster.stream.purge();
    else if (fault === "lose consumer") cluster.loseConsumers();
    else if (fault === "new leader") cluster.changeLeader();
    else if (fault === "start") this.#start();
    else if (fault === "stop") this.#stop(gateway);
    else if (fault === "crash") this.#lose(() => gateway.crash());
    else if (fault === "pause") gateway.freeze(300);
    else if (fault === "freeze") this.#lose(() => gateway.freeze(random.pick([3_100, 5_000])));
    else if (fault === "kill server") cluster.killServer();
    else if (fault === "checkpoints")
      cluster.checkpointFault = { until: cluster.time.now + 1_500, delayMs: random.pick([undefined, 300, 6_000]) };
    else if (fault === "election") cluster.elect();
    else gateway.disconnect(false);
  }

  #lose(strike: () => void): void {
    this.cluster.replicaLost();
    strike();
  }

  #stop(gateway: Gateway): void {
    // A stop during an outage is not graceful.
    this.laws.hasLostMemory ||= this.cluster.time.now < this.#disturbedUntil;
    if (this.laws.hasLostMemory) this.cluster.replicaLost();
    for (const consumer of this.#consumers.filter((each) => each.gateway === gateway)) this.#cancel(consumer);
    for (const held of this.#held.filter((each) => each.gateway === gateway)) this.#settle(held, "requeue");
    void gateway.stop();
  }

  #publish(gateway: Gateway): void {
    const { stream, random, records } = this.cluster;
    const store = () => {
      const sequence = stream.store(subjectOf(random.pick(records)), Buffer.from(`${stream.messages.length + 1}`));
      this.laws.published(sequence);
      this.#note(`stored ${sequence}`);
    };
    if (this.#kind !== "reject-publish") {
      if (random.chance(0.05)) stream.pad(400);
      store();
      return;
    }
    const admit = async () => {
      let stored: Promise<unknown> = Promise.resolve();
      const { room } = await gateway.queue.reserve({ messages: 1, bytes: 1 }, async () => {
        await this.cluster.time.sleep(0);
        await stored;
      });
      if (room.messages >= 1) stored = this.cluster.time.sleep(this.cluster.delay()).then(store);
      else this.laws.require(this.laws.count >= LIMIT, "a message was rejected below the limit");
      await stored;
    };
    const publishing = (this.#publishing.get(gateway) ?? Promise.resolve()).then(admit).catch(() => undefined);
    this.#publishing.set(gateway, publishing);
  }

  #consume(gateway: Gateway, prefetch = this.cluster.random.pick([1, 1, 3, 50])): Consumer {
    const credit = new Credit(prefetch);
    const deliver = (delivery: Delivery) => {
      const rival = this.#active;
      if (this.#kind === "single active" && rival !== undefined && rival !== consumer && !this.laws.hasLostMemory)
        this.laws.require(!this.#consumers.includes(rival), "two consumers are active");
      this.#active = consumer;
      this.#received(gateway, consumer, delivery, credit);
    };
    const options = { acknowledge: true, exclusive: false, credits: [credit] };
    const { cancel } = gateway.queue.subscribe({ deliver, cancelled() {} }, options);
    const consumer = { gateway, credit, cancel };
    this.#consumers.push(consumer);
    this.#note(`consume ${gateway.self} ${prefetch}`);
    return consumer;
  }

  #cancel(consumer: Consumer): void {
    this.#note(`cancel ${consumer.gateway.self}`);
    this.#consumers = this.#consumers.filter((each) => each !== consumer);
    consumer.cancel();
  }

  /** As when another queue uses up a channel's prefetch. */
  #takeCreditBack({ credit, gateway }: Consumer): void {
    const { left } = credit;
    credit.grant(-left);
    this.cluster.time.after(this.cluster.delay() * 3, () => gateway.run(() => credit.grant(left)));
  }

  async #get(gateway: Gateway): Promise<Delivery | undefined> {
    const { delivery } = await gateway.queue.get();
    if (delivery?.isPending !== true || gateway.state === "dead") return undefined;
    this.#received(gateway, gateway, delivery);
    if (gateway.state === "stopping") this.laws.hasLostMemory = true;
    return delivery;
  }

  #received(gateway: Gateway, receiver: unknown, delivery: Delivery, credit?: Credit): void {
    const { sequence, queue, redelivered, deliveryCount } = delivery;
    const how = receiver === gateway ? "get" : "deliver";
    this.#note(`${how} ${sequence} of ${queue} ${gateway.self} ${redelivered} ${deliveryCount}`);
    const seen = this.cluster.handovers.flatMap(({ levels }) => levels.map(([, , seenUpTo]) => seenUpTo));
    this.laws.handedOverUpTo = Math.max(this.laws.handedOverUpTo, ...seen, this.cluster.records[0].suspect ?? 0);
    this.laws.hasLostMemory ||= this.cluster.hasLostDeliveries;
    // An owner waits only two seconds for a takeover before it hands the queue over.
    this.laws.hasLostMemory ||=
      this.#disturbedUntil > 0 && this.cluster.handovers.some(({ levels }) => levels.some(([, at]) => at < 0));
    this.laws.delivered(gateway, receiver, delivery);
    this.#held.push({ gateway, delivery, credit });
  }

  #settle(held: { gateway: Gateway; delivery: Delivery; credit?: Credit | undefined }, outcome: Outcome): void {
    const { gateway, delivery, credit } = held;
    this.#note(`${outcome} ${delivery.sequence} ${gateway.self}`);
    this.#held = this.#held.filter((each) => each !== held);
    this.laws.settled(gateway, delivery.sequence, outcome);
    delivery.settle(outcome);
    credit?.grant(1);
  }

  async #end(): Promise<void> {
    const { cluster, laws } = this;
    const { random, stream, records, deadLetters } = cluster;
    const serving = this.#serving.length > 0 ? this.#serving : [this.#start()];
    const consumers = this.#consumers.filter(({ gateway }) => gateway.isServing);
    const waiting = consumers.filter(({ credit }) => credit.left > 0);
    const isEligible = this.#kind === "single active" ? waiting.length === consumers.length : true;
    if (waiting.length > 0 && isEligible)
      for (const sequence of laws.open(deadLetters)) laws.require(laws.isHeld(sequence), `${sequence} is stalled`);
    for (const consumer of consumers) this.#cancel(consumer);
    // Each gateway requeues in its own time, in any order.
    for (let held = this.#held.filter(({ gateway }) => gateway.isServing); held.length > 0; ) {
      const each = random.pick(held);
      this.#settle(each, "requeue");
      held = held.filter((other) => other !== each);
    }
    await Promise.all(serving.map(({ queue }) => queue.confirmed()));
    const { messages } = await random.pick(serving).queue.count();
    const rank = (sequence: number) => records.findIndex((each) => subjectOf(each) === stream.at(sequence).subject);
    const taken: number[] = [];
    for (let gateway = random.pick(serving); await this.#get(gateway); gateway = random.pick(serving)) {
      const held = this.#held.at(-1);
      taken.push(held?.delivery.sequence ?? 0);
      if (held !== undefined) this.#settle(held, "complete");
    }
    const sorted = taken.toSorted((a, b) => rank(b) - rank(a) || a - b);
    laws.require(`${taken}` === `${sorted}`, `the order is ${taken}`);
    laws.require(messages === taken.length, `${messages} were counted, and ${taken.length} were there`);
    laws.require(laws.open(deadLetters).length === 0, `${laws.open(deadLetters)} lost`);
    // A message whose acknowledgement a crash may have lost pushes out no other.
    const { flaggedUpTo, suspectUpTo } = this.cluster;
    const lostUpTo = this.#kind === "drop-head" ? Math.max(flaggedUpTo, suspectUpTo, records[0].suspect ?? 0) : 0;
    const counted = taken.filter((sequence, index) => sequence > lostUpTo || index === 0);
    if (this.#kind === "drop-head" || (this.#kind === "reject-publish" && this.#isGentle && this.#disturbedUntil === 0))
      laws.require(counted.length <= LIMIT, `${taken.length} messages were over the limit`);
    if (!laws.hasLostMemory) laws.require(new Set(deadLetters).size === deadLetters.length, "a dead letter came twice");
    for (const { queue } of serving) await queue.count();
    for (const { name, state } of stream.consumers.values())
      laws.require(state.ackPending + state.pending === 0, `JetStream still has messages of ${name}`);
  }
}
