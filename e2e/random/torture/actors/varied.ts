// Tenants that take turns on one gateway with messages of every shape, and their law: each delivery equals, in all its
// sections and properties, a message that its own tenant has published. Other actors check for loss and order.
import { createHash } from "node:crypto";
import { encodeProperties } from "@amqp/codec";
import { lookup, Message } from "@amqp/codec10";
import type { Event, Receiver, Sender } from "@amqp/engine10";
import { now } from "../../../harness/laws/history.ts";
import type { Violation } from "../../../harness/laws/violation.ts";
import { until } from "../../../harness/patience.ts";
import type { Random } from "../../../harness/random.ts";
import type { World } from "../world.ts";
import { Client10 } from "./client10.ts";
import { type Login, Peer, type PeerListener } from "./peer.ts";
import { ANNOTATION, randomMessage10, randomMessage091 } from "./varied-content.ts";

const QUEUE_091 = "varied-091";
const QUEUE_10 = "varied-10";
const MESSAGES_ALONE = 400;
const ALONE_TIMEOUT_MS = 10_000;
const PUBLISH_INTERVAL_MS = 50;
const GATEWAY_CHANGE_INTERVAL_MS = 5_000;
const RECONNECT_DELAY_MS = 200;

interface Tenant {
  readonly login: Login;
  /** The descriptions of its messages. */
  readonly published: Set<string>;
}

interface Clients {
  isOpen(): boolean;
  publish(): void;
  destroy(): void;
}

export class VariedMessages {
  readonly violations: Violation[] = [];
  readonly #world: World;
  readonly #random: Random;
  readonly #tenants: readonly Tenant[];

  constructor(world: World, random: Random) {
    this.#world = world;
    this.#random = random;
    const { login, neighbour } = world.namespace;
    this.#tenants = [login, neighbour ?? []].flat().map((each) => ({ login: each, published: new Set() }));
  }

  /**
   * Passes one message at a time before the load begins, so that each meets the caches as the previous one has left
   * them.
   */
  async runAlone(): Promise<void> {
    const { history } = this.#world;
    const clients = await Promise.all(this.#tenants.map((tenant) => this.#connect(tenant, 0)));
    const end = now() + ALONE_TIMEOUT_MS;
    let sent = 0;
    while (history.compared < MESSAGES_ALONE && now() < end && clients.every((each) => each.isOpen())) {
      if (history.compared >= sent) {
        this.#random.pick(clients).publish();
        sent++;
      }
      await this.#world.pause(1);
    }
    for (const each of clients) each.destroy();
  }

  async run(): Promise<void> {
    const world = this.#world;
    while (!world.isStopping) {
      const gateway = this.#random.integer(0, world.gateways - 1);
      const clients = await Promise.all(this.#tenants.map((tenant) => this.#connect(tenant, gateway)));
      const end = now() + GATEWAY_CHANGE_INTERVAL_MS;
      while (clients.every((each) => each.isOpen()) && now() < end && !world.isStopping) {
        this.#random.pick(clients).publish();
        await world.pause(PUBLISH_INTERVAL_MS);
      }
      await world.pause(RECONNECT_DELAY_MS);
      for (const each of clients) each.destroy();
    }
  }

  async deleteQueues(): Promise<void> {
    for (const tenant of this.#tenants) {
      for (const queue of [QUEUE_091, QUEUE_10]) {
        await until(async () => {
          const peer = await this.#open(tenant, this.#random.integer(0, this.#world.gateways - 1), {});
          const answer = await peer?.ask(1, "queue.delete", { queue });
          peer?.destroy();
          return answer?.kind === "ok" || (answer?.kind === "refused" && answer.code === 404);
        });
      }
    }
  }

  async #open({ login }: Tenant, gateway: number, listener: PeerListener): Promise<Peer | undefined> {
    const port = this.#world.portOf(gateway);
    const peer = port === undefined ? undefined : await Peer.open(port, gateway, listener, login);
    await peer?.ask(1, "channel.open", {});
    return peer;
  }

  async #connect(tenant: Tenant, gateway: number): Promise<Clients> {
    const peer = await this.#open(tenant, gateway, {
      delivered: (channel, { deliveryTag }, body, properties) => {
        this.#compare(tenant, describe091(properties, body));
        peer?.send(channel, "basic.ack", { deliveryTag });
      },
    });
    const steps = [
      () => peer?.ask(1, "confirm.select", {}),
      () => peer?.ask(1, "queue.declare", { queue: QUEUE_091, durable: true }),
      () => peer?.ask(1, "queue.declare", { queue: QUEUE_10, durable: true }),
      () => peer?.ask(1, "basic.consume", { queue: QUEUE_091 }),
    ];
    for (const step of steps) if ((await step())?.kind !== "ok") break;

    const handle = (event: Event): void => {
      if (event.type !== "delivery") return;
      this.#compare(tenant, describe10(event.message));
      event.settle({ type: "accepted" });
      event.link.grant(1);
    };
    const address = `/queues/${QUEUE_10}`;
    const [sender, receiver] = await Promise.all([
      Client10.attach(this.#world, gateway, "sender", { target: { type: "target", address } }, handle, tenant.login),
      Client10.attach(this.#world, gateway, "receiver", { source: { type: "source", address } }, handle, tenant.login),
    ]);
    (receiver?.link as Receiver | undefined)?.grant(50);
    const all = [peer, sender, receiver];
    let tag = 0;
    return {
      isOpen: () => all.every((client) => client?.isOpen === true),
      publish: () => {
        const link = sender?.link as Sender;
        if (this.#random.chance(0.75) && link.credit > 0) {
          const message = randomMessage10(this.#random);
          tenant.published.add(describe10(message));
          link.send(Buffer.from(`${tag++}`), message, undefined);
        } else {
          const { properties, body } = randomMessage091(this.#random);
          tenant.published.add(describe091(encodeProperties(properties), body));
          peer?.publishWith(1, { routingKey: QUEUE_091 }, body, properties);
        }
      },
      destroy: () => {
        for (const client of all) client?.destroy();
      },
    };
  }

  #compare(tenant: Tenant, description: string): void {
    this.#world.history.compared++;
    if (tenant.published.has(description)) return;
    const text = `tenant ${this.#tenants.indexOf(tenant)} received a message that it never published: ${description}`;
    this.violations.push({ law: "sections and properties are unchanged", text });
  }
}

function describe091(properties: Buffer, body: Buffer): string {
  return JSON.stringify({ properties: properties.toString("hex"), body: digest(body) });
}

/** Describes everything that a broker must preserve. It may shorten the time to live. */
function describe10(bytes: Uint8Array): string {
  const message = new Message(bytes);
  const { durable = false, priority = 4, ttl } = message.header ?? {};
  return JSON.stringify({
    header: { durable, priority, hasTtl: ttl !== undefined },
    annotation: lookup(message.messageAnnotations, ANNOTATION),
    properties: Buffer.from(message.slice("properties", "application-properties")).toString("hex"),
    bodyType: message.bodyType,
    bodyAndFooter: digest(message.slice("body", "footer")),
  });
}

function digest(bytes: Uint8Array): string {
  return createHash("sha1").update(bytes).digest("hex");
}
