/**
 * Dead letters: messages that a queue gives up and sends to its dead-letter exchange.
 *
 * The message stays in its queue, held by this process, until JetStream has stored the dead letter: a crash in between makes it
 * come twice, and never loses it. Without that exchange it is dropped, as in RabbitMQ, and so is what would go round in a
 * circle without any client that rejects it.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { DeadLetterPolicy, Topology } from "@amqp/topology";
import { isFault, toName, toWord } from "@amqp/translator";
import type { Log } from "../../logger.ts";
import { untilDone } from "../../util/background.ts";
import type { PublishOutcome } from "../jetstream.ts";
import type { DeathReason, PastDeath, PropertyCodec } from "../message.ts";
import type { Routing } from "../routing/routing.ts";
import type { Route } from "../virtual-host.ts";
import type { UnackedDelivery } from "./unacked.ts";

/** Milliseconds until a dead letter that was not stored is published again. */
const AGAIN = 1_000;

export class DeadLetters {
  readonly #topology: Topology;
  readonly #routing: Routing;
  readonly #codec: PropertyCodec;
  readonly #log: Log;

  constructor(topology: Topology, routing: Routing, codec: PropertyCodec, log: Log) {
    this.#topology = topology;
    this.#routing = routing;
    this.#codec = codec;
    this.#log = log;
  }

  /**
   * Resolves to true when the message can be removed from its queue; to false when `isHeld` does not hold any more, and it is
   * another process's.
   */
  async send(
    queue: string,
    policy: DeadLetterPolicy,
    message: UnackedDelivery,
    reason: DeathReason,
    isHeld: () => boolean,
  ): Promise<boolean> {
    const time = Date.now();
    const death = { queue: toName(queue), reason, time, exchange: message.exchange, routingKey: message.routingKey };
    const fits = (properties: number, body: number): boolean => this.#routing.fits(properties, body);
    const letter = this.#codec.toDeadLetter(message, death, policy.key !== undefined, fits);
    if (letter.isShortened) {
      this.#log.warn({ queue }, "a dead letter has no room for x-death: sent without it");
      // Whether it goes round in a circle cannot be told any more: then at least slowly.
      await sleep(AGAIN, undefined, { ref: false });
    }
    const keys = policy.key === undefined ? [message.routingKey, ...letter.copies] : [policy.key];
    const task = { name: "dead-letter", failure: "a dead letter was not stored", fields: { queue }, log: this.#log };
    const isDone = await untilDone({ ...task, delayMs: AGAIN, isWanted: isHeld }, async () => {
      await this.#topology.sync();
      const routes = this.#routesOf(policy.exchange, keys);
      if (routes === undefined) return true;
      const excluded = circles(letter.deaths);
      const { properties, format, body } = letter;
      const outcome = await new Promise<PublishOutcome>((resolve) => {
        const sink = { publisher: queue, published: (_: number, known: PublishOutcome) => resolve(known) };
        const publish = { properties, format, body: [body], sink, tag: 0, isDeadLetter: true, excluded } as const;
        this.#routing.publishToAll(routes, publish);
      });
      if (outcome === "stored") return true;
      if (outcome === "denied")
        throw new Error(`permit the gateway's NATS login to publish to ${this.#topology.root}.>`);
      throw new Error(`its publish was answered "${outcome}"`);
    });
    return isDone === true;
  }

  #routesOf(exchange: string, keys: readonly string[]): readonly [Route, ...Route[]] | undefined {
    if (exchange !== "" && this.#topology.exchange(exchange)?.state !== "ready") return undefined;
    const routes: Route[] = [];
    for (const key of keys) {
      const route = this.#routing.toRoute(exchange, key);
      if (!isFault(route)) routes.push(route);
    }
    const [first, ...others] = routes;
    return first === undefined ? undefined : [first, ...others];
  }
}

/** The queues where the message was before, if no client has rejected it since. The latest death comes first. */
function circles(deaths: readonly PastDeath[]): Set<string> {
  const rejected = deaths.findIndex(({ reason }) => reason === "rejected");
  return new Set((rejected < 0 ? deaths : deaths.slice(0, rejected)).map(({ queue }) => toWord("queue", queue)));
}
