// The applications of a random run. Each works on one queue, through any gateway, and drains it at the end.
import type { QueueSpec } from "../../../core/src/ports/virtual-host.ts";
import { refuse } from "../../../core/src/refusals.ts";
import { Client, Failed, type Received } from "./client.ts";
import { EXCHANGE, type Site, violate } from "./site.ts";
import { random, sleep, time, until } from "./time.ts";

const LIMIT = 6;
const TARGET_DRAIN_MS = 10_000;
const KEYS = ["a.*", "b.*", "a.#"];

export const ROLES = ["plain", "renewed", "purged", "ranked", "limited", "overflowing", "moved", "exclusive"] as const;
/** `unread` gets every message and holds the trim up. */
export type Role = (typeof ROLES)[number] | "unread";

export class Actor {
  queue: string;
  readonly #site: Site;
  readonly #vhost: string;
  readonly #role: Role;
  readonly #spec: Partial<QueueSpec>;
  /** It gets the dead letters, or the messages of transactions. */
  readonly #target: string;
  readonly #deadLetters = new Set<string>();
  #client: Client | undefined;
  #exists = false;
  #drainer: Client | undefined;
  #latestProbe = "";

  constructor(site: Site, vhost: string, role: Role) {
    this.#site = site;
    this.#vhost = vhost;
    this.#role = role;
    this.queue = `${role}${site.nextNumber()}`;
    this.#target = `${this.queue}-target`;
    const policies: Partial<Record<Role, QueueSpec["policy"]>> = {
      ranked: { maxPriority: 2 },
      limited: { maxLength: LIMIT, overflow: random.pick(["drop-head", "drop-head", "reject-publish"]) },
      overflowing: { maxLength: 2, deadLetter: { exchange: "", key: this.#target } },
    };
    const isClassic = role === "ranked" || role === "exclusive" || random.chance(0.7);
    this.#spec = { type: isClassic ? "classic" : "quorum", exclusive: role === "exclusive", policy: policies[role] };
  }

  async work(isOver: () => boolean) {
    while (!isOver()) {
      await this.#attempt((client) => this.#step(client));
      await sleep(random.pick([0, 5, 50, 300, 1_500]) * random.next());
    }
  }

  /** Resolves when the queue has delivered a new message. The consumer stays. */
  async drain() {
    if (this.#role !== "exclusive") void this.#client?.lose();
    const probes: string[] = [];
    for (let hasArrived = false; !hasArrived; await sleep(100))
      await this.#attempt(async (client) => {
        if (client !== this.#drainer) {
          this.#drainer = client;
          for (const message of client.held) client.settle(message, "ack");
          for (const queue of this.#queues)
            await client.consume(queue, 20, (message) => {
              if (message.delivery.isDeadLetter) this.#deadLetters.add(message.seen.id);
              client.settle(message, "ack");
            });
        }
        if (this.#role === "limited" && (await client.count(this.queue)) >= LIMIT) return;
        const { id, outcome } = await client.publish("", this.queue);
        if (outcome === "acked") probes.push(id);
        this.#latestProbe = probes.at(-1) ?? "";
        hasArrived = await until(
          () => probes.some((each) => this.#hasCome(client, each)),
          outcome === "acked" ? 2_000 : 0,
        );
      });
  }

  /** Ends the drain, and deletes the queues. */
  async finish() {
    // An exclusive queue's connection has lived through the faults, and is told to connect again if they have voided an
    // acknowledgement.
    if (this.#role === "exclusive" && this.#drainer?.isOpen)
      await this.#drainer.count(this.queue).catch((error: Error) => {
        if (error.message !== refuse("stood-still").text) throw error;
      });
    if (!this.#drainer?.isOpen) await this.drain();
    const client = this.#drainer as Client;
    // A slow queue got several probes, and its drain has ended at the first one.
    await until(() => this.#hasCome(client, this.#latestProbe), TARGET_DRAIN_MS);
    const left = await client.count(this.queue);
    if (left > 0) violate(`the drained queue ${this.queue} counts ${left} messages`);
    const missing = (queue: string) =>
      client.history.publishes.filter(
        ({ id, routingKey, outcome }) =>
          routingKey === queue && outcome === "acked" && !this.#hasCome(client, id) && !this.#site.deleted.has(id),
      );
    // The drain has emptied the queue, but the target may still be delivering its backlog.
    if (this.#role === "moved") await until(() => missing(this.#target).length === 0, TARGET_DRAIN_MS);
    if (this.#role !== "overflowing") for (const queue of this.#queues) client.history.drained.set(queue, time.now);
    else {
      await until(() => missing(this.queue).length === 0, TARGET_DRAIN_MS);
      for (const { id } of missing(this.queue)) violate(`${id} left ${this.queue} without a dead letter`);
    }
    await sleep(1);
    for (const queue of this.#queues) await client.delete(queue);
    await client.lose();
  }

  #hasCome({ history }: Client, id: string) {
    return this.#deadLetters.has(id) || history.deliveries.some((each) => each.id === id);
  }

  get #queues() {
    return this.#role === "moved" || this.#role === "overflowing" ? [this.queue, this.#target] : [this.queue];
  }

  /** Connects and declares, if that is needed. */
  async #attempt(work: (client: Client) => Promise<unknown>) {
    const site = this.#site;
    if (site.gateways.length === 0) return;
    if (!this.#client?.isOpen) {
      this.#client = new Client(site, random.pick(site.gateways), this.#vhost);
      if (this.#role === "exclusive") this.queue = `exclusive${site.nextNumber()}`;
      if (this.#role === "exclusive" || this.#role === "renewed") this.#exists = false;
    }
    const client = this.#client;
    try {
      if (!this.#exists) {
        if (this.#queues.length > 1) await client.declare(this.#target);
        await client.declare(this.queue, this.#spec);
        if (this.#role === "unread") await client.bind(this.queue, "#");
        if (this.#role === "limited") await client.bind(this.queue, this.queue);
        this.#exists = true;
      }
      await work(client);
    } catch (error) {
      if (!(error instanceof Failed)) throw error;
    }
  }

  async #step(client: Client) {
    const { queue } = this;
    const role = this.#role;
    if (role === "unread") return await sleep(1_000);
    const handle = (message: Received | undefined) => {
      const delayMs = random.pick([0, 0, 0, 0, 50, 2_000, 20_000]) * random.next();
      if (message !== undefined)
        void sleep(delayMs).then(() => client.settle(message, random.chance(0.8) ? "ack" : "requeue"));
    };
    const publish = () => Promise.all(Array.from({ length: random.integer(1, 3) }, () => this.#publish(client)));
    const get = async () => handle(await client.get(queue));
    const count = () => client.count(queue);
    const steps: (() => unknown)[] = [publish, publish, publish, get, get, count, count, () => client.browse(queue)];
    if (role !== "exclusive")
      steps.push(
        () => void client.lose(),
        () => client.consume(queue, random.integer(1, 4), handle),
      );
    if (role !== "limited" && role !== "overflowing")
      steps.push(() => client[random.pick(["bind", "bind", "unbind"] as const)](queue, random.pick(KEYS)));
    if (role === "plain") steps.push(() => client.declare(queue, this.#spec));
    if (role === "purged") steps.push(() => impatiently(client, client.purge(queue)));
    if (role === "renewed")
      steps.push(async () => {
        this.#exists = false;
        await impatiently(client, client.delete(queue));
      });
    if (role === "moved")
      steps.push(
        ...Array(3).fill(async () => {
          const message = await client.get(queue);
          if (message !== undefined) await client.move(message, this.#target);
        }),
      );
    await random.pick(steps)();
  }

  async #publish(client: Client) {
    const { queue } = this;
    const { publishes, deliveries } = client.history;
    if (this.#role === "limited") {
      // It stays within its limit, so it must drop nothing.
      const settled = new Set(
        deliveries
          .filter((each) => each.queue === queue && each.settlement === "ack" && each.syncedAt)
          .map(({ id }) => id),
      );
      if (publishes.filter(({ routingKey, id }) => routingKey === queue && !settled.has(id)).length < LIMIT)
        await client.publish(EXCHANGE, queue);
    } else if (this.#role === "overflowing" || random.chance(0.6))
      await client.publish("", queue, this.#role === "ranked" ? random.integer(0, 2) : 0);
    else await client.publish(EXCHANGE, `${random.pick(["a", "b"])}.${random.integer(1, 30)}`);
  }
}

/** The client may give up, and go on through another gateway. */
async function impatiently(client: Client, command: Promise<unknown>) {
  const isAnswered = await Promise.race([command.then(() => true), sleep(random.pick([500, 60_000]))]);
  if (!isAnswered) void client.lose();
}
