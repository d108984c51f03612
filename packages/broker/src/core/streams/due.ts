/**
 * On the topology leader: routes delayed messages that are due, by the bindings of that moment.
 *
 * JetStream copies a message to the subject `due` at its time. It is deleted there only after its queues have it, so a crash in between
 * delivers it twice and never loses it.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Topology } from "@amqp/topology";
import { isFault, toName, toWord } from "@amqp/translator";
import type { Log } from "../../logger.ts";
import { atMost } from "../../util/at-most.ts";
import { type RetriedTask, TaskStatus, untilDone } from "../../util/background.ts";
import { type Delayed, decodeDelayed } from "../delayed.ts";
import { type DelayStream, isRejection, type JetStream, type PublishOutcome } from "../jetstream.ts";
import type { PropertyCodec } from "../message.ts";
import type { LeaderElection } from "../replicas/leader-election.ts";
import type { Routing } from "../routing/routing.ts";
import type { Route } from "../virtual-host.ts";
import { Tail } from "./tail.ts";

const BATCH_MESSAGES = 512;
const RETRY_DELAY_MS = 1_000;
/** How often an idle leader checks that it still leads. */
const IDLE_CHECK_MS = 1_000;
const RESTART_CHECK_MS = 10_000;
/** How much later a message is tried again that a queue at its length limit has rejected. */
const POSTPONE_MS = 5_000;
/** How long a stop waits for messages that are routed to be deleted. */
const CLOSE_TIMEOUT_MS = 2_000;

export interface DueParts {
  readonly jetstream: JetStream;
  readonly topology: Topology;
  readonly routing: Routing;
  readonly election: LeaderElection;
  readonly codec: PropertyCodec;
  readonly log: Log;
}

interface Due extends Delayed {
  readonly sequence: number;
  /** The targets that must not receive it, or have it from an earlier attempt. */
  readonly excluded: Set<string>;
}

export class DueMessages {
  readonly #parts: DueParts;
  readonly #stream: DelayStream;
  readonly #postponed: TaskStatus;
  /** Ends with the leadership in which it began. */
  #run: object | undefined;
  #batch: Promise<unknown> = Promise.resolve();
  #wake: () => void = () => undefined;
  #isClosed: boolean = false;

  constructor(parts: DueParts) {
    this.#parts = parts;
    this.#postponed = new TaskStatus({
      name: "delayed-postponed",
      failure: "a delayed message is postponed",
      log: parts.log,
    });
    this.#stream = parts.jetstream.sideStreams.ofDelays(parts.topology.root);
  }

  /** This replica leads from now on. */
  begin(): void {
    this.#run = undefined;
    void untilDone(
      this.#task(() => this.#mayWork),
      async () => {
        if (await this.#stream.exists()) await this.open();
      },
    );
  }

  /** Creates the stream if there is none, and follows it. */
  async open(): Promise<void> {
    const { election } = this.#parts;
    await this.#stream.provision(election.leaseCheck);
    // The next leader may have looked for the stream before it was there.
    election.requireLease();
    if (this.#run === undefined) void this.#follow();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#wake();
    await atMost(CLOSE_TIMEOUT_MS, this.#batch);
  }

  get #mayWork(): boolean {
    return !this.#isClosed && this.#parts.election.mayWrite;
  }

  #task(isWanted: () => boolean): RetriedTask {
    const failure = "delayed messages that are due were not routed";
    return { name: "delayed", failure, log: this.#parts.log, delayMs: RETRY_DELAY_MS, isWanted };
  }

  async #follow(): Promise<void> {
    const run = {};
    this.#run = run;
    const isCurrent = (): boolean => this.#run === run && this.#mayWork;
    const open = (): Tail => new Tail(this.#stream, 0, () => this.#wake(), this.#parts.log);
    let tail = open();
    let checkedAt = performance.now();
    while (isCurrent()) {
      const batch = this.#take(tail);
      if (batch.length > 0) {
        this.#batch = this.#release(batch, isCurrent);
        await this.#batch;
        continue;
      }
      if (performance.now() - checkedAt > RESTART_CHECK_MS) {
        checkedAt = performance.now();
        if (await this.#hasUnread()) {
          tail.close();
          tail = open();
        }
        continue;
      }
      const arrival = new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      await atMost(IDLE_CHECK_MS, arrival);
    }
    tail.close();
    if (this.#run === run) this.#run = undefined;
  }

  /** With nothing left to route, a due message is one below the reader's position: the stream was replaced, or lost its end. */
  async #hasUnread(): Promise<boolean> {
    try {
      return (await this.#stream.nextAbove(0)) !== undefined;
    } catch (err) {
      const { election, log } = this.#parts;
      const isCreated = isRejection(err) && (await this.#stream.provision(election.leaseCheck).catch(() => false));
      if (isCreated) log.error({}, "the stream of delayed messages was missing, and was created empty");
      return isCreated;
    }
  }

  #take(tail: Tail): Due[] {
    const batch: Due[] = [];
    while (batch.length < BATCH_MESSAGES) {
      const message = tail.take();
      if (message === undefined) break;
      const { sequence, body } = message;
      const delayed = decodeDelayed(body);
      if (delayed === undefined) this.#parts.log.warn({ sequence }, "a delayed message is malformed, and is kept");
      else batch.push({ ...delayed, sequence, excluded: new Set(delayed.address.excluded) });
    }
    return batch.sort(({ address: a }, { address: b }) => a.dueAt - b.dueAt || (a.order ?? 0) - (b.order ?? 0));
  }

  async #release(batch: readonly Due[], isCurrent: () => boolean): Promise<void> {
    const { election } = this.#parts;
    // The clock of NATS may be ahead of the gateways'.
    const earlyMs = (): number => (batch.at(-1)?.address.dueAt ?? 0) - Date.now();
    while (earlyMs() > 0 && isCurrent()) await sleep(Math.min(earlyMs(), IDLE_CHECK_MS), undefined, { ref: false });
    let left = batch;
    await untilDone(this.#task(isCurrent), async () => {
      const outcomes = await Promise.all(left.map((due) => this.#route(due)));
      const stored = left.filter((_, index) => outcomes[index] === "stored").map(({ sequence }) => sequence);
      left = left.filter((_, index) => outcomes[index] !== "stored");
      await untilDone(
        this.#task(() => election.mayWrite),
        () => this.#stream.remove(stored, election.leaseCheck),
      );
      if (left.length > 0) throw new Error(`a publish was answered "${outcomes.find((each) => each !== "stored")}"`);
    });
  }

  async #route({ address, content, excluded }: Due): Promise<PublishOutcome> {
    const { topology, routing, codec } = this.#parts;
    const [first, ...others] = this.#routesOf(address);
    if (first === undefined) return "stored";
    const { origin, delayMs, retry, isDeadLetter } = address;
    const properties =
      (delayMs === undefined ? undefined : codec.withElapsedDelay?.(content, delayMs)) ?? content.properties;
    const outcome = await new Promise<PublishOutcome>((resolve) => {
      routing.publishToAll([first, ...others], {
        ...content,
        properties,
        due: { origin, hasWaited: delayMs !== undefined, failures: retry?.failures },
        ...(isDeadLetter && { isDeadLetter }),
        ...(excluded.size > 0 && { excluded }),
        // It may use the reserve, or delayed messages that fill an account could never leave it.
        sink: { publisher: this, blocksWhenFull: true, published: (_, known) => resolve(known) },
        tag: 0,
        accepted: (queues, full) => {
          const lettered = full.filter((name) => topology.queue(name)?.policy?.overflow === "reject-publish-dlx");
          for (const queue of [...queues, ...lettered]) excluded.add(queue);
        },
      });
    });
    const isQueueFull = outcome === "full" && this.#parts.jetstream.isFull !== true;
    if (outcome !== "rejected" && outcome !== "refused" && !isQueueFull) return outcome;
    this.#postponed.failed(`a queue of the exchange '${toName(address.exchange)}' answered "${outcome}"`);
    // Its publisher cannot be told any more, and it must not hold up the others.
    const later = { ...address, dueAt: Date.now() + POSTPONE_MS, excluded: [...excluded] };
    return await routing.delay({ address: later, content });
  }

  /** None if the exchange was deleted, or the queue of a retry. */
  #routesOf({ exchange, keys, retry }: Delayed["address"]): readonly Route[] {
    const { topology, routing, log } = this.#parts;
    if (retry !== undefined && topology.queue(toWord("queue", keys[0] ?? ""))?.id !== retry.queueId) return [];
    if (exchange !== "" && topology.exchange(exchange)?.state !== "ready") {
      log.debug({ exchange }, "a delayed message is dropped: its exchange was deleted");
      return [];
    }
    return keys.map((key) => routing.toRoute(exchange, key)).flatMap((route) => (isFault(route) ? [] : [route]));
  }
}
