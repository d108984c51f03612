// The applications: senders, workers that renew, settle and defer through any gateway, workers on sessions, and workers
// that delete.
import {
  arrayOf,
  type Entries,
  elements,
  fields,
  lookup,
  Message,
  type Outcome,
  typed,
  type Value,
} from "../../../../codec10/src/index.ts";
import type { IncomingDelivery } from "../../../../engine10/src/index.ts";
import { LOCKED_UNTIL, SESSION_FILTER } from "../../../../servicebus/src/links/properties.ts";
import { sequenceOf, uuidOf } from "../../../../servicebus/src/nats/lock-tokens.ts";
import { LOCK_LOST, SESSION_LOST } from "../../../../servicebus/src/queue/locks.ts";
import { FAILED } from "../../../../servicebus/src/queue/settlement.ts";
import { note, violate } from "../site.ts";
import { random, sleep, time } from "../time.ts";
import { Client, Failure, plain } from "./client.ts";
import { type Entry, isValid, type Ledger, type Lock } from "./ledger.ts";
import type { BusSite } from "./site.ts";

const RETRY_DELAY_MS = 1_000;
/** Few, so that some actors share one. */
const ADDRESSES = ["127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4"];
const PREFETCH = 5;
/** A stop allows a second between a session's settlement and its state. */
const MAX_STATE_PAUSE_MS = 900;
export const MAX_DETAIL_CHARS = 24_000;
export const QUOTA_EXCEEDED = "amqp:resource-limit-exceeded";
/** From the year 1, at which .NET's ticks begin. */
const TICKS_EPOCH_MS = 62_135_596_800_000;
export const OUTCOMES = {
  completed: { type: "accepted" },
  abandoned: FAILED,
  defered: { ...FAILED, undeliverableHere: true } as Outcome,
  suspended: { type: "rejected", error: undefined },
} as const satisfies Record<string, Outcome>;

/** What the actors of a run share. */
export interface World {
  readonly site: BusSite;
  readonly ledger: Ledger;
  readonly lockMs: number;
  /** Afterwards nothing is sent, and the workers complete each message at once. */
  haveFaultsEnded: boolean;
  lastNumber: number;
  readonly applications: readonly string[];
  /** The number of expired messages whose dead letters do not fit. */
  keptMessages: number;
  /** The storage is nearly full, and most jobs fail with a long text. */
  readonly isFull: boolean;
  /** Another NATS client takes the room that the messages have prepaid. */
  readonly isUnpaid: boolean;
}

function checkRefusal({ isUnpaid }: World, name: string) {
  if (!isUnpaid) violate(`storage that gateways have filled refuses no settlement: ${name}`);
}

/** An outcome with a long description or property. */
export function withDetail(status: keyof typeof OUTCOMES, text: string): Outcome {
  if (status !== "suspended") return { ...OUTCOMES[status], messageAnnotations: fields({ text }) } as Outcome;
  return {
    type: "rejected",
    error: { type: "error", condition: "com.microsoft:dead-letter", description: text, info: undefined },
  };
}

const toVirtual = (timestamp: unknown) => Number(plain(timestamp)) - performance.timeOrigin;

class Actor {
  protected readonly world: World;
  protected readonly name: string;
  protected client: Client | undefined;
  readonly #address = random.pick(ADDRESSES);

  constructor(world: World) {
    this.world = world;
    this.name = `c${++world.lastNumber}`;
  }

  /** Runs an operation, on a new connection if necessary. Resolves to the reason of its failure, if any. */
  protected async attempt(operation: (client: Client) => Promise<unknown>): Promise<string | undefined> {
    try {
      if (this.client?.isOpen !== true) {
        while (this.world.site.serving.length === 0) await sleep(RETRY_DELAY_MS);
        this.client = await Client.connect(random.pick(this.world.site.serving), this.#address);
        note(`${this.name} connects to g${this.client.gateway.core.number}`);
      }
      await operation(this.client);
      return undefined;
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      note(`${this.name} fails: ${error.message}`);
      if (error.message === "amqp:internal-error" && random.chance(0.7)) this.client?.close();
      return error.message;
    }
  }

  /** Works on a message for a random time, and renews its lock meanwhile. Resolves to false if the lock has ended. */
  protected async hold(lock: Lock, renew: () => Promise<boolean>): Promise<boolean> {
    const { world } = this;
    const end = time.now + random.next() * random.pick([100, 3_000, world.isFull ? 100 : 3 * world.lockMs]);
    while (time.now < end && !world.haveFaultsEnded) {
      await sleep(Math.min(end - time.now, 1_000));
      if (time.now >= lock.until) return false;
      if (lock.until - time.now < world.lockMs * 0.6 && !(await renew())) return false;
    }
    return true;
  }
}

export class Producer extends Actor {
  /** Sends one message, which `entities` are to receive. Resolves to whether it was accepted. */
  async send(
    address: string,
    {
      entities = [address],
      delayMs = 0,
      bytes = 0,
      session,
      ttl,
    }: { entities?: readonly string[]; delayMs?: number; bytes?: number; session?: string; ttl?: number } = {},
  ) {
    const id = `<${++this.world.lastNumber}>`;
    const entries = entities.map((entity) =>
      this.world.ledger.sending({ entity, id, session, hiddenUntil: time.now + delayMs }),
    );
    const schedule = fields({ "x-opt-scheduled-enqueue-time": typed("timestamp", BigInt(Date.now() + delayMs)) });
    const message = {
      properties: { messageId: id, groupId: session },
      ...(ttl !== undefined && { header: { ttl } }),
      ...(delayMs > 0 && { messageAnnotations: schedule }),
      body: Buffer.alloc(bytes),
    };
    const isAccepted = (await this.attempt((client) => client.send(address, message))) === undefined;
    note(`${this.name} ${isAccepted ? "has sent" : "may have sent"} ${address} ${id} ${session ?? ""}`);
    // A send without an answer may be stored after later ones.
    if (address === "ticks") for (const entry of entries) entry.completion ??= "unknown";
    for (const entry of entries) Object.assign(entry, isAccepted ? { isAccepted } : { session: undefined });
    return isAccepted;
  }
}

export class Worker extends Actor {
  readonly #entity: string;

  constructor(world: World, entity: string) {
    super(world);
    this.#entity = entity;
  }

  async work() {
    for (;;) {
      const failure = await this.attempt(async (client) => {
        const delivery = await client.receive(await client.receiver(this.#entity), Number.POSITIVE_INFINITY);
        await this.#handle(delivery.message, Buffer.from(delivery.tag), delivery);
      });
      if (failure !== undefined) await sleep(RETRY_DELAY_MS);
    }
  }

  /** Receives a message that may be deferred by its sequence number, until it has left the stream. */
  async #collect(sequence: number) {
    const request = { "sequence-numbers": arrayOf("long", [BigInt(sequence)]), "receiver-settle-mode": 1 };
    while (this.world.site.nats.stream.messages.has(sequence)) {
      await sleep(3 * RETRY_DELAY_MS);
      await this.attempt(async (client) => {
        const [found] = plain<unknown[]>(
          lookup(await client.manage(this.#entity, "receive-by-sequence-number", request), "messages"),
        );
        const token = plain<string>(lookup(plain<Entries>(found), "lock-token")).replaceAll("-", "");
        await this.#handle(plain(lookup(plain<Entries>(found), "message")), Buffer.from(token, "hex"));
      });
    }
    this.client?.close();
  }

  async #handle(octets: Uint8Array, token: Buffer, delivery?: IncomingDelivery) {
    const { world } = this;
    const { properties, messageAnnotations } = new Message(octets);
    const id = `${properties?.messageId}`;
    const lock = world.ledger.locked(
      `${this.#entity} ${id}`,
      this.name,
      toVirtual(lookup(messageAnnotations, "x-opt-locked-until")),
    );
    const entry = world.ledger.received(this.#entity, id, lock);
    let lastUser = this.client;
    lock.isLeft = () => lastUser?.isOpen !== true;
    const tokens = { "lock-tokens": arrayOf("uuid", [uuidOf(token)]) };
    const renew = async () => {
      if (random.chance(0.3)) this.client?.close();
      const failure = await this.attempt(async (client) => {
        const answer = await client.manage(this.#entity, "renew-lock", tokens);
        lastUser = client;
        world.ledger.renewed(lock, toVirtual(elements(plain(lookup(answer, "expirations")))[0]));
      });
      if (failure === LOCK_LOST) world.ledger.lost(lock);
      return failure !== LOCK_LOST;
    };
    const endJob = this.client?.startJob(`${this.name} on ${lock.name}`, () => isValid(lock));
    const isHeld = await this.hold(lock, renew).finally(endJob);
    // A worker sometimes forgets its message, as a prefetched one is forgotten with its connection.
    if (!isHeld || (!world.haveFaultsEnded && random.chance(0.05))) return;
    const fails = world.isFull ? this.#entity === "jobs" : !world.haveFaultsEnded && random.chance(0.5);
    const status =
      fails && !world.haveFaultsEnded
        ? random.pick(["abandoned", "abandoned", "defered", "suspended"] as const)
        : "completed";
    if (status === "completed" && this.#entity === "jobs" && delivery?.link.attached && random.chance(0.3))
      return await this.#commit(entry, lock, delivery);
    if (status === "defered" && delivery !== undefined)
      void new Worker(world, this.#entity).#collect(sequenceOf(token));
    const settle = (status: keyof typeof OUTCOMES, text?: string) =>
      this.#settle(entry, lock, status, (client) =>
        delivery?.link.attached
          ? client.settle(delivery, text === undefined ? OUTCOMES[status] : withDetail(status, text))
          : client.manage(this.#entity, "update-disposition", {
              ...tokens,
              "disposition-status": status,
              ...(text !== undefined && { "properties-to-modify": typed("map", fields({ text })) }),
            }),
      );
    const text =
      world.isFull && status !== "completed" && random.chance(0.8)
        ? "x".repeat(random.integer(MAX_DETAIL_CHARS / 2, MAX_DETAIL_CHARS))
        : undefined;
    if ((await settle(status, text)) !== QUOTA_EXCEEDED) return;
    checkRefusal(world, lock.name);
    await this.#ignoreRefusal(lock, tokens);
  }

  /** Completes a message after its refusal, as Wolverine does: at once, or later through any gateway. */
  async #ignoreRefusal(lock: Lock, tokens: Record<string, Value>) {
    if (random.chance(0.5)) {
      this.client?.close();
      await sleep(random.next() * random.pick([100, 6_000]));
    }
    const completion = { ...tokens, "disposition-status": "completed" };
    const failure = await this.attempt((client) => client.manage(this.#entity, "update-disposition", completion));
    if (failure === undefined) violate(`a refusal ends its lock: ${this.name} has completed ${lock.name}`);
  }

  /** Completes the message and sends its result in one transaction. */
  async #commit(entry: Entry, lock: Lock, delivery: IncomingDelivery) {
    note(`${this.name} commits ${lock.name}`);
    entry.completion ??= "unknown";
    lock.mayPass = () => true;
    const result = { properties: { messageId: entry.id }, body: Buffer.alloc(0) };
    const failure = await this.attempt((client) => client.completeAndSend(delivery, "results", result));
    if (failure === LOCK_LOST) this.world.ledger.lost(lock);
    lock.isPromised = false;
    if (failure === undefined) Object.assign(entry, { completion: "confirmed", isCommitted: true });
    else {
      entry.mayCompleteLate = true;
      this.client?.close();
    }
  }

  /** Resolves to the last failure. */
  async #settle(entry: Entry, lock: Lock, status: keyof typeof OUTCOMES, settle: (client: Client) => Promise<unknown>) {
    note(`${this.name} settles ${lock.name}: ${status}`);
    if (status === "completed") entry.completion ??= "unknown";
    lock.mayPass = () => true;
    for (;;) {
      const failure = await this.attempt(settle);
      if (failure === undefined && status === "completed") entry.completion = "confirmed";
      if (failure === LOCK_LOST) this.world.ledger.lost(lock);
      else if (failure !== undefined && status === "completed") entry.mayCompleteLate = true;
      // The attempt may have taken effect.
      lock.isPromised = false;
      if ([undefined, LOCK_LOST, QUOTA_EXCEEDED].includes(failure) || time.now > lock.until) return failure;
      await sleep(RETRY_DELAY_MS);
    }
  }
}

/**
 * Abandons with properties and only logs a refusal, as MassTransit does. It renews its credit only for settled
 * deliveries.
 */
export class PrefetchingWorker extends Actor {
  async work(entity: string) {
    for (;;)
      if ((await this.attempt((client) => this.#serve(client, entity))) !== undefined) await sleep(RETRY_DELAY_MS);
  }

  async #serve(client: Client, entity: string) {
    const { world } = this;
    const link = await client.receiver(entity);
    client.prefetch(link, PREFETCH);
    for (;;) {
      const delivery = await client.receive(link, Number.POSITIVE_INFINITY, { credit: 0 });
      const id = `${new Message(delivery.message).properties?.messageId}`;
      // A prefetched message has no promise of its lock.
      const entry = world.ledger.received(entity, id, { name: id, holder: this.name, until: 0, isPromised: false });
      await sleep(random.next() * 500);
      const completes = world.haveFaultsEnded;
      if (completes) entry.completion ??= "unknown";
      const outcome = completes ? OUTCOMES.completed : withDetail("abandoned", "x".repeat(MAX_DETAIL_CHARS));
      if ((await this.attempt(() => client.settle(delivery, outcome))) === QUOTA_EXCEEDED) checkRefusal(world, id);
      if (link.attached) link.grant(Math.max(0, PREFETCH - link.unsettled - link.credit));
    }
  }
}

/** Receives and deletes with prefetch. The end of its connection loses the buffer, as in the SDK for .NET. */
export class DeletingWorker extends Actor {
  async work(entity: string) {
    for (;;)
      if ((await this.attempt((client) => this.#serve(client, entity))) !== undefined) await sleep(RETRY_DELAY_MS);
  }

  async #serve(client: Client, entity: string) {
    const link = await client.receiver(entity, undefined, { deletes: true });
    client.prefetch(link, PREFETCH);
    for (;;) {
      const { message } = await client.receive(link, Number.POSITIVE_INFINITY);
      const { properties, messageAnnotations } = new Message(message);
      const id = `${properties?.messageId}`;
      note(`${this.name} receives ${entity} ${id}`);
      this.world.ledger.deleted(entity, id);
      const awaitedUntil = toVirtual(lookup(messageAnnotations, "x-opt-enqueued-time")) + this.world.lockMs;
      const endJob = client.startJob(`${this.name} on ${entity} ${id}`, () => link.attached && time.now < awaitedUntil);
      await sleep(random.next() * 2_000).finally(endJob);
    }
  }
}

export class SessionWorker extends Actor {
  /**
   * Its credit says nothing about its jobs. It abandons no message, because the prefetched ones would overtake that.
   */
  readonly #prefetches = random.chance(0.4);

  async work(entity: string) {
    for (;;)
      if ((await this.attempt((client) => this.#serveSession(client, entity))) !== undefined)
        await sleep(RETRY_DELAY_MS / 4);
  }

  /** Accepts any session, and handles its messages until none arrives for a second. */
  async #serveSession(client: Client, entity: string) {
    const { ledger } = this.world;
    const link = await client.receiver(entity, fields({ [SESSION_FILTER]: null }));
    const session = plain<string>(lookup(link.peer?.source?.filter, SESSION_FILTER));
    const until = toVirtual(plain<bigint>(lookup(link.peer?.properties, LOCKED_UNTIL)) / 10_000n) - TICKS_EPOCH_MS;
    const lock = ledger.locked(`session ${session}`, this.name, until);
    let hasJob = false;
    let endJob = () => {};
    const named = { "session-id": session };
    if (this.#prefetches) client.prefetch(link, PREFETCH);
    // A stopping gateway frees a session whose client only waits.
    lock.mayPass = () => !hasJob && client.gateway.hasEnded;
    // A session ends with its link, unless a stop or crash interrupts a job.
    client.onDetach = () => {
      lock.isPromised &&= hasJob && client.gateway.hasEnded;
    };
    const renew = async () => {
      const answer = await client.manage(entity, "renew-session-lock", named);
      ledger.renewed(lock, toVirtual(lookup(answer, "expiration")));
      return true;
    };
    const readState = async () => {
      const state = plain<Uint8Array | null>(
        lookup(await client.manage(entity, "get-session-state", named), "session-state"),
      );
      return Number(Buffer.from(state ?? []));
    };
    const writeState = async () => {
      const number = ++this.world.lastNumber;
      await client.manage(entity, "set-session-state", { ...named, "session-state": Buffer.from(`${number}`) });
      ledger.stateStored(session, number);
    };
    try {
      await ledger.checkState(session, readState);
      do {
        const delivery = await client.receive(link, 1_000);
        const entry = ledger.received(entity, `${new Message(delivery.message).properties?.messageId}`, lock);
        hasJob = true;
        endJob = client.startJob(`${this.name} on session ${session}`, () => isValid(lock));
        if (!(await this.hold(lock, renew)) || !link.attached) break;
        hasJob = false;
        const completes = this.world.haveFaultsEnded || this.#prefetches || random.chance(0.8);
        if (completes) entry.completion ??= "unknown";
        await client.settle(delivery, completes ? OUTCOMES.completed : OUTCOMES.abandoned);
        if (completes) entry.completion = "confirmed";
        await sleep(random.next() * MAX_STATE_PAUSE_MS);
        await writeState().finally(endJob);
      } while (random.chance(0.8));
    } catch (error) {
      if (error instanceof Failure && error.message === SESSION_LOST) ledger.lost(lock);
      throw error;
    } finally {
      endJob();
      if (link.attached) lock.isPromised = false;
      link.detach();
    }
  }
}
