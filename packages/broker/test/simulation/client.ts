// A client's connection to a virtual host. It does what a front end would, and records it for the torture test's laws.

import { toRefusal } from "@amqp/core/ports";
import type * as recorded from "@amqp/harness/laws/history.ts";
import type { LocalVirtualHost } from "../../../core/src/host/local-virtual-host.ts";
import { Credit } from "../../../core/src/ports/credit.ts";
import type { Delivery } from "../../../core/src/ports/message.ts";
import type {
  Client as CoreClient,
  DescribedConnection,
  QueueSpec,
  Route,
  Subscription,
} from "../../../core/src/ports/virtual-host.ts";
import { isRefusal, type Refusal } from "../../../core/src/refusals.ts";
import { Traffic } from "../../../core/src/traffic.ts";
import { AckProof } from "../../../protocols/src/amqp091/channel/ack-proof.ts";
import { EXCHANGE, type Gateway, note, reportBug, type Site, violate } from "./site.ts";
import { at, time } from "./time.ts";

/** The connection has ended, or the broker has refused the command. */
export class Failed extends Error {}

export interface Received {
  readonly delivery: Delivery;
  readonly seen: recorded.Delivery;
  readonly credit?: Credit | undefined;
}

interface Content {
  readonly id: string;
  readonly bytes: number;
  readonly expiration: number | undefined;
}

const OUTCOMES = { ack: "complete", requeue: "requeue", discard: "discard" } as const;

export class Client {
  readonly gateway: Gateway;
  readonly name: string;
  readonly history: recorded.History;
  readonly held = new Set<Received>();
  isOpen = true;
  readonly #site: Site;
  readonly #host: LocalVirtualHost;
  readonly #client: CoreClient;
  readonly #proof = new AckProof();
  readonly #subscriptions = new Set<Subscription>();
  readonly #lives: recorded.Life[] = [];
  readonly #waiting = new Set<(error: Error) => void>();
  #unproved: recorded.Delivery[] = [];

  constructor(site: Site, gateway: Gateway, vhost = "/", history = site.histories.get(vhost)) {
    this.#site = site;
    this.gateway = gateway;
    this.name = `c${site.nextNumber()}@g${gateway.number}`;
    this.history = history as recorded.History;
    this.#host = gateway.hosts.get(vhost)?.virtualHost as LocalVirtualHost;
    this.#client = this.#host.openClient({
      traffic: new Traffic(),
      close: () => void this.lose(),
      // Cast: a partial model; the simulation runs outside vitest, which checks fakes.
    } as unknown as DescribedConnection);
    gateway.connections.add(this);
  }

  /** Resolves when the gateway has cleaned up. */
  async lose() {
    if (!this.isOpen) return;
    this.isOpen = false;
    note(`${this.name} leaves`);
    for (const reject of this.#waiting) reject(new Failed("the connection has ended"));
    for (const life of this.#lives) Object.assign(life, { leaving: time.now, ended: time.now });
    for (const each of this.history.ownerships)
      if (each.owner === this.name) Object.assign(each, { until: time.now, ended: time.now });
    await this.gateway.run(async () => {
      this.#client.leave?.();
      const cancelled = [...this.#subscriptions].map((subscription) => subscription.cancel());
      await Promise.allSettled([...cancelled, this.#host.requeue([...this.held].map(({ delivery }) => delivery))]);
      await this.#host.closeClient(this.#client).catch(reportBug);
    });
    this.gateway.connections.delete(this);
    for (const life of this.#lives) Object.assign(life, { ended: time.now, inOrder: true });
  }

  declare(name: string, more: Partial<QueueSpec> = {}) {
    const spec = {
      name,
      durable: true,
      exclusive: false,
      autoDelete: false,
      type: "classic",
      arguments: "",
      ...more,
    } as const;
    if (spec.exclusive)
      this.history.ownerships.push({ queue: name, owner: this.name, gateway: this.gateway.number, sent: time.now });
    return this.#operate("declare", name, () => this.#host.declareQueue(this.#client, spec));
  }

  delete(queue: string, { ifUnused = false, ifEmpty = false } = {}) {
    return this.#operate("delete", queue, () => this.#host.deleteQueue(this.#client, queue, { ifUnused, ifEmpty }));
  }

  purge(queue: string) {
    return this.#operate("purge", queue, () => this.#host.purgeQueue(this.#client, queue));
  }

  /** Sets or removes the policy of one queue. */
  setPolicy(name: string, definition: Record<string, number> | undefined) {
    const policy = { name, pattern: `^${name}$`, "apply-to": "queues", priority: 0 } as const;
    const change = definition === undefined ? { remove: name } : { put: { ...policy, definition } };
    return this.#ask(`policy ${name}`, () => this.#host.changeSettings({ part: "policies", ...change }));
  }

  bind(queue: string, key: string) {
    return this.#operate(
      "bind",
      queue,
      async () => (await this.#host.bind(this.#client, [{ queue, exchange: EXCHANGE, key, arguments: "" }])).refusal,
      key,
    );
  }

  unbind(queue: string, key: string) {
    return this.#operate(
      "unbind",
      queue,
      () => this.#host.unbind(this.#client, { queue, exchange: EXCHANGE, key, arguments: "" }),
      key,
    );
  }

  /** A passive declare, which vouches for the settlements before it. */
  async count(queue: string) {
    const settled = this.#unproved.filter((each) => each.queue === queue);
    this.#unproved = this.#unproved.filter((each) => each.queue !== queue);
    const { messages } = await this.#operate("passive", queue, async () => {
      const counts = await this.#host.checkQueue(this.#client, queue);
      return isRefusal(counts) ? counts : this.#proof.check(counts);
    });
    for (const each of settled) each.syncedAt = time.now;
    return messages;
  }

  /** The ids of the ready messages. */
  browse(queue: string) {
    return this.#operate("passive", queue, async () => {
      const browser = await this.#host.browse(this.#client, queue);
      return isRefusal(browser)
        ? browser
        : ((await browser.read(1_000).finally(() => browser.close())) ?? []).map(idOf);
    });
  }

  async publish(exchange: string, routingKey: string, priority = 0, content?: Content) {
    const publish = this.#newPublish(exchange, routingKey, priority, content?.id);
    const outcome = await this.#ask(
      `publish ${publish.id} ${routingKey}`,
      () =>
        new Promise<string>((resolve) => {
          const { route, properties, body } = this.#toMessage(publish, content);
          this.#host.publish(route, properties, body, { publisher: this, published: (_, told) => resolve(told) }, 1);
        }),
    );
    return Object.assign(publish, { answered: time.now, outcome: outcome === "stored" ? "acked" : "nacked" });
  }

  async get(queue: string) {
    const life = this.#newLife(queue);
    return await this.#operate("get", queue, async () => {
      const got = await this.#host.get(this.#client, queue, { acknowledge: true });
      return isRefusal(got) ? got : got.delivery && this.#receive(life, got.delivery);
    });
  }

  /** Resolves to a function that cancels the consumer. */
  async consume(queue: string, prefetch: number, received: (message: Received) => void) {
    const [life, credit] = [this.#newLife(queue), new Credit(0)];
    const deliver = (delivery: Delivery) => {
      const message = this.#receive(life, delivery, credit);
      if (message !== undefined) at(time.now + 0.01, () => received(message));
    };
    const consumer = await this.#operate("consume", queue, async () => {
      const subscription = await this.#host.subscribe(
        this.#client,
        queue,
        { deliver, cancelled() {} },
        { acknowledge: true, exclusive: false, credits: [credit] },
      );
      if (isRefusal(subscription)) return subscription;
      if (!this.isOpen) return await subscription.cancel();
      this.#subscriptions.add(subscription);
      credit.grant(prefetch);
      return subscription;
    });
    return () =>
      this.#ask(`cancel ${queue}`, async () => {
        if (consumer && this.#subscriptions.delete(consumer)) await consumer.cancel();
      });
  }

  settle(message: Received, settlement: keyof typeof OUTCOMES) {
    if (!this.isOpen || !this.held.delete(message)) return;
    const { delivery, seen, credit } = message;
    note(`${this.name} ${settlement} ${seen.id} ${seen.queue}`);
    this.#unproved.push(Object.assign(seen, { settlement, settledAt: time.now }));
    void this.gateway.run(() => {
      delivery.settle(OUTCOMES[settlement]);
      if (settlement !== "requeue") this.#proof.settled(delivery);
      credit?.grant(1);
    });
  }

  /** Acknowledges the message and publishes another one, in one transaction. */
  async move(message: Received, queue: string) {
    const { delivery, seen } = message;
    const publish = this.#newPublish("", queue, 0);
    const transaction: recorded.Transaction = {
      taken: [seen],
      published: [publish],
      gateway: this.gateway.number,
      outcome: "unknown",
    };
    this.history.transactions.push(transaction);
    Object.assign(seen, { settlement: "ack", settledAt: time.now });
    this.held.delete(message);
    const outcome = await this.#ask(`commit ${seen.id} ${seen.queue} as ${publish.id} ${queue}`, () =>
      this.#host
        .commit([this.#toMessage(publish)], [{ delivery, outcome: "complete" }])
        .finally(() => delivery.settle("requeue")),
    );
    if (outcome === "unknown") return;
    const isStored = outcome === "stored";
    Object.assign(transaction, { outcome: isStored ? "committed" : "rolled back", answered: time.now });
    Object.assign(publish, { outcome: isStored ? "acked" : "nacked", answered: time.now });
    Object.assign(seen, isStored ? { syncedAt: time.now } : { settlement: "requeue" });
  }

  #newPublish(exchange: string, routingKey: string, priority: number, id?: string) {
    const place = this.#site.nextNumber();
    const channel = `${this.name} priority ${priority}`;
    const publish: recorded.Publish = {
      id: id ?? `m${place}`,
      channel,
      place,
      exchange,
      routingKey,
      priority,
      mandatory: false,
      gateway: this.gateway.number,
      sent: time.now,
      outcome: "unknown",
    };
    this.history.publishes.push(publish);
    return publish;
  }

  #toMessage({ exchange, routingKey, priority, id }: recorded.Publish, content?: Content) {
    const { expiration, bytes } = content ?? { expiration: this.#site.expiration(), bytes: this.#site.bodyBytes() };
    const properties = toProperties(priority, expiration);
    const body = Buffer.alloc(Math.max(id.length, bytes), " ");
    body.write(id);
    return {
      route: this.#host.route(exchange, routingKey) as Route,
      properties,
      body: [body],
      format: "amqp-0-9-1",
      mandatory: false,
    } as const;
  }

  #newLife(queue: string) {
    const life = {
      consumer: `${this.name}/${this.#lives.length}`,
      queue,
      noAck: false,
      gateway: this.gateway.number,
      from: time.now,
      inOrder: false,
    };
    if (this.isOpen) for (const lives of [this.#lives, this.history.lives]) lives.push(life);
    return life;
  }

  #receive(
    { queue, consumer, from, gateway }: recorded.Life,
    delivery: Delivery,
    credit?: Credit,
  ): Received | undefined {
    if (!this.isOpen) return void queueMicrotask(() => delivery.settle("requeue"));
    const { exchange, routingKey, redelivered, sequence } = delivery;
    const seen = {
      id: idOf(delivery),
      queue,
      exchange,
      routingKey,
      redelivered,
      gateway,
      consumer,
      consumerSent: from,
      at: time.now,
    };
    note(`${this.name} receives ${seen.id} ${queue} #${sequence}${redelivered ? " again" : ""}`);
    // The torture's laws know no dead letters.
    if (!delivery.isDeadLetter) this.history.deliveries.push(seen);
    const message = { delivery, seen, credit };
    this.held.add(message);
    return message;
  }

  /** A failure closes the connection, as in AMQP 0-9-1. */
  #ask<T>(text: string, work: () => Promise<T>): Promise<T> {
    if (!this.isOpen) return Promise.reject(new Failed("the connection has ended"));
    note(`${this.name} ${text}`);
    return new Promise((resolve, reject) => {
      this.#waiting.add(reject);
      this.gateway.run(work).then(
        (answer) => {
          this.#waiting.delete(reject);
          resolve(answer);
        },
        (error: Error) => {
          if (toRefusal(error).name === "bug") violate(`${text} ends with an internal error: ${error}`);
          note(`${this.name} ${text} failed: ${error.message}`);
          void this.lose();
        },
      );
    });
  }

  async #operate<T>(
    kind: recorded.OperationKind,
    queue: string,
    work: () => Promise<T | Refusal>,
    key = "",
  ): Promise<T> {
    const { link, number: gateway } = this.gateway;
    const operation: recorded.Operation = {
      kind,
      queue,
      exchange: key && EXCHANGE,
      key,
      gateway,
      sent: time.now,
      outcome: "unknown",
    };
    const outage = link.isUp ? undefined : link.generation;
    if (this.isOpen) this.history.operations.push(operation);
    const answer = await this.#ask(`${kind} ${queue} ${key}`, work).catch((error: unknown) => {
      // The gateway could send nothing while this client was there, so the command must have no effect.
      if (!link.isUp && link.generation === outage) operation.outcome = "refused";
      throw error;
    });
    operation.answered = time.now;
    if (isRefusal(answer)) {
      Object.assign(operation, { outcome: "refused", code: answer.code, text: answer.text });
      note(`${this.name} ${kind} ${queue} is refused: ${answer.name}`);
      void this.lose();
      throw new Failed(answer.text);
    }
    const { messages } = (answer ?? {}) as { messages?: number };
    note(`${this.name} ${kind} ${queue} ok ${messages ?? ""}`);
    Object.assign(operation, { outcome: "ok", messages });
    return answer;
  }
}

export const idOf = ({ body }: Pick<Delivery, "body">) => `${Buffer.from(body.subarray(0, 20))}`.trimEnd();

function toProperties(priority: number | undefined, expiration: number | undefined) {
  const digits = [...Buffer.from(`${expiration ?? ""}`)];
  const flags = (priority ? 0x08 : 0) | (digits.length > 0 ? 0x01 : 0);
  return Uint8Array.from([
    flags,
    0,
    ...(priority ? [priority] : []),
    ...(digits.length > 0 ? [digits.length, ...digits] : []),
  ]);
}
