// Gateways with the real queues, on the model of JetStream: their leases, the leader's real registry of owners, and the faults.
import type { Handover, Queue, Topology } from "@amqp/topology";
import type { Random } from "../../../../../e2e/random/torture/random.ts";
import { OwnerRegistry } from "../../../src/leader/owners.ts";
import { settledUpTo } from "../../../src/ports/checkpoint.ts";
import type { JetStream, Pull, PullSink } from "../../../src/ports/jetstream.ts";
import { isVolatile } from "../../../src/ports/specs.ts";
import { CheckpointPace } from "../../../src/queue/checkpoint-pace.ts";
import { LocalQueues } from "../../../src/queue/local-queues.ts";
import type { Peers } from "../../../src/queue/queue-context.ts";
import { RecoveryBudget } from "../../../src/queue/recovery-budget.ts";
import { RenewalPace } from "../../../src/queue/renewal-pace.ts";
import { StepPace } from "../../../src/queue/step-pace.ts";
import { Sorter } from "../../../src/reader/sorter.ts";
import { checkpointSubject, decodeCheckpoint } from "../../../src/storage/checkpoints.ts";
import { HeaderScan } from "../../../src/storage/header-scan.ts";
import { silentCodec } from "../../codec.ts";
import { Pipe, VirtualTime } from "./clock.ts";
import { ModelConsumer, ModelStream } from "./jetstream.ts";

const LEASE_MS = 3_000;
/** Small, so that batches are cut into several frames. */
const MAX_PAYLOAD = 700;

export const subjectOf = ({ name }: Queue) => `amqp._.${name}`;

export class Cluster {
  readonly time = new VirtualTime();
  readonly stream = new ModelStream(this.time);
  readonly random: Random;
  /** The queue, and its priority levels. */
  readonly records: readonly [Queue, ...Queue[]];
  readonly leases: Map<string, Gateway> = new Map();
  readonly gateways: Gateway[] = [];
  readonly deadLetters: number[] = [];
  readonly errors: string[] = [];
  owners = new OwnerRegistry((id) => this.leases.has(id));
  handovers: readonly Handover[] = [];
  /** Resolves when a new leader has heard of all owners. */
  election: Promise<unknown> | undefined;
  /** The share of frames and of deliveries that is lost. */
  loss = { frames: 0, deliveries: 0 };
  /** Until then, acknowledgements are dropped. */
  leaderlessUntil = 0;
  flaggedUpTo = 0;
  /** See `Fleet.suspect`. */
  suspectUpTo = 0;
  /** Until then, the stream refuses checkpoints, or stores them late. */
  checkpointFault = { until: 0, delayMs: undefined as number | undefined };
  /** A consumer was rebuilt while no owner knew its deliveries. */
  hasLostDeliveries = false;
  refusesHandovers = false;
  lastId = 0;
  #wasKilled = false;

  constructor(random: Random, records: readonly [Queue, ...Queue[]]) {
    this.random = random;
    this.records = records;
    for (const record of records)
      this.stream.consumers.set(record.name, new ModelConsumer(this.stream, record.name, subjectOf(record)));
  }

  delay = () => (this.random.chance(0.02) ? 5 + this.random.next() * 40 : 0.1 + this.random.next());

  start(): Gateway {
    const gateway = new Gateway(this);
    this.gateways.push(gateway);
    return gateway;
  }

  expire(id: string, isReleased = false): void {
    if (!this.leases.delete(id)) return;
    if (!isReleased) this.suspectUpTo = this.stream.messages.length;
    for (const gateway of this.gateways) gateway.hear(() => gateway.queues.replicaExpired(id));
  }

  /** A new leader asks every replica until it answers or its lease ends. */
  changeLeader(): void {
    if (this.election !== undefined) return;
    const owners = new OwnerRegistry((id) => this.leases.has(id));
    const ask = async ([id, gateway]: [string, Gateway]) => {
      let isAnswered = false;
      gateway.hear(() => {
        for (const claim of gateway.self === id ? gateway.queues.report().owned : []) owners.claim(id, claim);
        isAnswered = true;
      });
      while (!isAnswered && this.leases.has(id)) await this.time.sleep(50);
    };
    this.election = Promise.all([...this.leases].map(ask)).then(() => {
      this.owners = owners;
      this.election = undefined;
    });
  }

  /** The consumers get a new leader, which lacks the acknowledgements of the last moments. */
  elect(): void {
    this.leaderlessUntil = this.time.now + 50;
    this.time.after(50, () => {
      this.stream.interrupt(false);
      for (const gateway of this.gateways)
        for (const { name } of this.records) gateway.hear(() => gateway.queues.consumerChanged(name));
    });
  }

  /** As the leader rebuilds a consumer that was in memory. */
  restoreConsumer(name: string): void {
    const record = this.records.find((each) => each.name === name) as Queue;
    if (this.stream.consumers.has(name)) return;
    const starts = this.gateways.flatMap(
      ({ isServing, queues }) => (isServing && queues.position(name)?.settledUpTo) || [],
    );
    const stored = this.stream.lastOn(checkpointSubject("amqp", name));
    if (record.epoch === undefined) {
      Object.assign(record, { suspect: this.stream.messages.length });
      this.hasLostDeliveries ||= !this.gateways.some(
        (each) => each.isServing && each.queue.claim.owner?.state.levels[0]?.isSynced,
      );
      for (const gateway of this.gateways)
        gateway.run(() => gateway.queues.find(name)?.claim.owner?.recordChanged(record));
    } else if (stored !== undefined) starts.push(settledUpTo(decodeCheckpoint(stored, record.epoch)));
    const consumer = new ModelConsumer(this.stream, name, subjectOf(record));
    consumer.position.delivered = Math.max(0, ...starts);
    this.stream.consumers.set(name, consumer);
    for (const gateway of this.gateways) gateway.hear(() => gateway.queues.consumerChanged(name));
  }

  /** A server stops, with all or some of the consumers in memory. */
  loseConsumers(): void {
    const volatile = this.records.filter(isVolatile);
    for (const { name } of volatile.length > 1 && this.random.chance(0.5) ? [this.random.pick(volatile)] : volatile) {
      this.stream.consumers.delete(name);
      this.time.after(this.random.pick([1, 20, 300]), () => this.restoreConsumer(name));
    }
  }

  /** The leader has everything flagged when it finds a replica and the server lost together. */
  replicaLost(): void {
    if (this.#wasKilled) this.flaggedUpTo = this.stream.messages.length;
  }

  killServer(): void {
    this.#wasKilled = true;
    if (this.gateways.some((gateway) => !gateway.isServing)) this.replicaLost();
    this.stream.interrupt(true);
    this.loseConsumers();
    for (const gateway of this.gateways) gateway.disconnect(true);
  }
}

export class Gateway {
  readonly queues: LocalQueues;
  readonly cluster: Cluster;
  self: string;
  readonly former: string[] = [];
  state: "running" | "frozen" | "stopping" | "dead" = "running";
  holdsLease = true;
  /** Its deliveries may have gone to others while it had no lease. */
  isDisowned = false;
  /** Called when its deliveries have become void. */
  voided: () => void = () => undefined;
  readonly #up: Pipe;
  readonly #down: Pipe;
  readonly #frames: Pipe;
  readonly #pulls: Set<() => void> = new Set();
  #frozen: (() => void)[] = [];
  #isConnected = true;
  /** Rises with each lost connection, and with it what was on its way. */
  #connection = 0;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    const { time, delay } = cluster;
    [this.#up, this.#down, this.#frames] = [new Pipe(time, delay), new Pipe(time, delay), new Pipe(time, delay)];
    this.self = `replica-${++cluster.lastId}`;
    cluster.leases.set(this.self, this);
    const clock = {
      now: () => time.epoch,
      elapsed: () => time.now,
      soon: (task: () => void) => process.nextTick(() => this.run(task)),
      afterWrites: (task: () => void) => void time.after(0, () => this.run(task)),
      after: (delayMs: number, task: () => void) => time.after(delayMs, () => this.run(task)),
    };
    const failed = (fields: { err?: unknown }, text: string) => cluster.errors.push(`${text}: ${fields.err}`);
    const deadLetters = {
      send: (_queue: string, _policy: unknown, { body }: { body: Uint8Array }) =>
        this.#call(() => cluster.deadLetters.push(Number(Buffer.from(body).toString())) > 0),
    };
    this.queues = new LocalQueues({
      jetstream: this.#jetstream(),
      topology: this.#topology(),
      peers: this.#peers(),
      clock,
      sorter: new Sorter(this.#jetstream(), console),
      headerScan: new HeaderScan(this.#jetstream()),
      renewals: new RenewalPace(this.#jetstream(), clock),
      recoveries: new RecoveryBudget(clock),
      steps: new StepPace(clock),
      checkpoints: new CheckpointPace(clock),
      log: { debug() {}, info() {}, warn() {}, error: failed },
      codec: { ...silentCodec, expirationOf: () => undefined },
      deadLetters,
      profile: "rabbitmq",
    });
  }

  get isServing(): boolean {
    return this.state === "running" && this.holdsLease;
  }

  get queue() {
    return this.queues.of(this.cluster.records[0]);
  }

  run(task: () => void): void {
    if (this.state === "frozen") this.#frozen.push(task);
    else if (this.state !== "dead") task();
  }

  hear(task: () => void): void {
    this.#down.send(() => this.run(task));
  }

  crash(): void {
    const { self } = this;
    this.state = "dead";
    this.holdsLease = false;
    this.cluster.time.after(LEASE_MS, () => this.cluster.expire(self));
  }

  async stop(): Promise<void> {
    this.state = "stopping";
    await this.queues.close();
    await this.#call(() => this.cluster.expire(this.self, true));
    this.state = "dead";
  }

  /** After more than its lease, the gateway first handles what arrived meanwhile, and then takes a new id. */
  freeze(durationMs: number): void {
    const { time } = this.cluster;
    const { self } = this;
    this.state = "frozen";
    if (durationMs > LEASE_MS)
      time.after(LEASE_MS, () => {
        this.holdsLease = false;
        this.cluster.expire(self);
      });
    time.after(durationMs, () => {
      this.state = "running";
      for (const task of this.#frozen.splice(0)) task();
      if (!this.holdsLease) time.after(this.cluster.delay(), () => this.#rename());
    });
  }

  disconnect(restarted: boolean): void {
    const connection = ++this.#connection;
    this.#isConnected = false;
    this.run(() => {
      for (const lose of this.#pulls) lose();
      this.queues.connectionChanged();
    });
    this.cluster.time.after(20 + this.cluster.delay() * 10, () => {
      this.#isConnected ||= connection === this.#connection;
      this.run(() => this.queues.connectionChanged(restarted));
    });
  }

  #rename(): void {
    const { cluster } = this;
    this.former.push(this.self);
    this.self = `replica-${++cluster.lastId}`;
    this.queues.leaseLost();
    cluster.leases.set(this.self, this);
    this.hear(() => {
      const { isDisowned } = this;
      this.isDisowned = false;
      this.holdsLease = true;
      if (isDisowned) this.voided();
      this.queues.leaseRegained(isDisowned);
    });
  }

  /** A request, which the client repeats after a lost connection. */
  #call<T>(work: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const answer = (settle: () => void) => this.hear(settle);
      this.#up.send(() => {
        new Promise<T>((done) => done(work())).then(
          (value) => answer(() => resolve(value)),
          (error) => answer(() => reject(error)),
        );
      });
    });
  }

  /** A message without an answer, which is lost with its connection. */
  #tell(task: () => void): void {
    const connection = this.#isConnected ? this.#connection : -1;
    this.#up.send(() => connection === this.#connection && task());
  }

  #openPull(name: string, sink: PullSink): Pull {
    const { random, time } = this.cluster;
    const requests = new Set<{ left: number; withdraw?: (() => void) | undefined }>();
    const lose = () => {
      const missing = [...requests].reduce((sum, { left }) => sum + left, 0);
      requests.clear();
      if (missing > 0) sink.ended(missing, "lost");
    };
    this.#pulls.add(lose);
    return {
      request: (count, wait) => {
        const request: { left: number; withdraw?: (() => void) | undefined } = { left: count };
        const connection = this.#connection;
        const hear = (task: () => void) =>
          this.hear(() => requests.has(request) && connection === this.#connection && task());
        const answered = (messages: number) => {
          request.left -= messages;
          if (request.left === 0) requests.delete(request);
        };
        requests.add(request);
        // The adapter gives up a request that JetStream has forgotten.
        time.after(4_000, () => this.run(() => requests.has(request) && lose()));
        this.#tell(() => {
          const send: PullSink["message"] = (message) => {
            if (random.chance(this.cluster.loss.deliveries)) return;
            hear(() => {
              answered(1);
              sink.message(message);
            });
          };
          const ended: PullSink["ended"] = (missing, why) =>
            hear(() => {
              answered(missing);
              sink.ended(missing, why);
            });
          request.withdraw = this.cluster.stream.consumers.get(name)?.request({ left: count, send, ended }, wait);
        });
      },
      drain: async () => {
        if (requests.size > 0) await this.#call(() => [...requests].map(({ withdraw }) => withdraw?.()));
        requests.clear();
        this.#pulls.delete(lose);
      },
    };
  }

  #jetstream(): JetStream {
    const { cluster } = this;
    const { stream, time } = cluster;
    const consumer = (name: string) => stream.consumers.get(name);
    const settle = (name: string, sequence: number, how: string) =>
      this.#tell(() => time.now >= cluster.leaderlessUntil && consumer(name)?.settle(sequence, how));
    const isConnected = () => this.#isConnected;
    const partial: Partial<JetStream> = {
      get isConnected() {
        return isConnected();
      },
      isClustered: false,
      outageTimeoutMs: 18_000,
      maxPayload: MAX_PAYLOAD,
      lastOn: (subject) => this.#call(() => stream.lastOn(subject)),
      record: (subject, payload) =>
        this.#call(async () => {
          const { until, delayMs } = cluster.checkpointFault;
          if (time.now < until && delayMs === undefined) return "full";
          if (time.now < until) await time.sleep(delayMs ?? 0);
          stream.store(subject, payload);
          return "stored";
        }),
      openPull: (name, sink) => this.#openPull(name, sink),
      forgetQueue: () => undefined,
      settle: (subject, how) => settle(subject.split(" ")[0] ?? "", Number(subject.split(" ")[1]), how),
      ackOrphan: (name, sequence) => settle(name, sequence, "ack"),
      nakOrphan: (name, sequence) => settle(name, sequence, "nak"),
      settled: async () => {
        const isPrompt = await this.#call(() => time.now >= cluster.leaderlessUntil);
        if (!isPrompt) await this.#call(() => time.sleep(60));
        return isPrompt;
      },
      consumerState: (name) => this.#call(() => consumer(name)?.state),
      lastSequence: () => this.#call(() => stream.messages.length),
      nextAbove: (filter, above) => this.#call(() => stream.above(filter, above)[0]?.sequence),
      messageAbove: (filter, above) => this.#call(() => stream.above(filter, above)[0]),
      readMessage: (sequence) => this.#call(() => stream.at(sequence)),
      count: ([filter = ""], above) => this.#call(() => stream.above(filter, Number(above)).length),
      subjectsOn: () => this.#call(() => []),
    };
    return partial as JetStream;
  }

  #topology(): Topology {
    const { cluster } = this;
    const queue = (name: string) => cluster.records.find((record) => record.name === name);
    const partial: Partial<Topology> = {
      root: "amqp",
      queue,
      levelsOf: () => cluster.records.slice(1),
      bindingsOf: () => [],
      holds: () => true,
      sync: () => this.#call(() => undefined),
      fleet: () => ({ clean: false, requeued: [], revision: 0, handovers: cluster.handovers }),
    };
    return partial as Topology;
  }

  #peers(): Peers {
    const { cluster } = this;
    const gateway = this;
    const lead = <T>(work: (asker: string) => T): Promise<T> => {
      const asker = this.self;
      return this.#call(async () => {
        while (cluster.election !== undefined) await cluster.election;
        if (!cluster.leases.has(asker)) throw new Error("no lease");
        return work(asker);
      });
    };
    const reach = (replica: string, task: (other: Gateway) => void) => {
      const other = cluster.gateways.find(({ self }) => self === replica);
      const connection = other === undefined ? 0 : other.#connection;
      const isLost = () => other === undefined || !other.#isConnected || other.#connection !== connection;
      if (other !== undefined && this.#isConnected)
        this.#frames.send(() => isLost() || other.run(() => other.self === replica && task(other)));
    };
    return {
      origin: this.self,
      get self() {
        return gateway.self;
      },
      get holdsLease() {
        return gateway.holdsLease;
      },
      get others() {
        return [...cluster.leases.keys()].filter((id) => id !== gateway.self);
      },
      presentId: (id) => [...cluster.leases].find(([own, { former }]) => own === id || former.includes(id))?.[0],
      untilReturned: async () => undefined,
      maxPayload: MAX_PAYLOAD,
      send: (replica, frame) => {
        if (!cluster.random.chance(cluster.loss.frames)) reach(replica, (other) => other.queues.receive(frame));
      },
      own: (claim) =>
        lead((asker) => ({ replica: cluster.owners.claim(asker, claim), flaggedUpTo: cluster.flaggedUpTo })),
      handOver: (claim, to) => lead((asker) => cluster.owners.handOver(asker, claim, to)),
      summon: (replica, queue) =>
        new Promise((resolve) =>
          reach(replica, (other) => {
            const hasState = other.queues.summoned(queue);
            this.hear(() => resolve(hasState));
          }),
        ),
      disown: (reported) =>
        this.#call(() => {
          if (!this.holdsLease) throw new Error("no lease");
          if (![...cluster.leases.keys()].every((id) => id === this.self || reported(id))) return false;
          for (const other of cluster.gateways) other.isDisowned ||= !cluster.leases.has(other.self);
          return true;
        }),
      bequeath: (handovers) =>
        this.#call(() => {
          if (cluster.refusesHandovers) throw new Error("the bucket is full");
          if (handovers.length > 0) cluster.handovers = JSON.parse(JSON.stringify(handovers));
        }),
      recordSettled: async () => false,
      recordUnbounded: async () => 0,
      recordCrash: () =>
        this.#call(() => {
          cluster.suspectUpTo = cluster.stream.messages.length;
        }),
      suspectUpTo: async () => cluster.suspectUpTo,
      repair: (queue) => this.#call(() => cluster.restoreConsumer(queue)),
      redeliver: (queue) => lead(() => cluster.stream.consumers.get(queue)?.expire()).then(() => true),
      skip: async () => 0,
    };
  }
}
