/**
 * Asks NATS whether a login may perform an operation. Names are subject tokens, except those of `mayRead` and
 * `mayList`. An empty name has no bucket key to check: the operation itself refuses it.
 */
import { bindingKey, type DeadLetterPolicy, exchangeKey, queueKey, SETTINGS_KEY } from "@amqp/topology";
import { isFault, toName, toWord } from "@amqp/translator";
import type { Permissions } from "../ports/jetstream.ts";
import { type NatsPrincipal, type Need, refuseAccess } from "../ports/needs.ts";
import type { BindingSpec, Subscription } from "../ports/virtual-host.ts";
import { type Refusal, refuse } from "../refusals.ts";
import type { Routing } from "../routing/routing.ts";

/** The gateway's login pulls, so the permission of a subscriber's login is checked again at this interval. */
const READ_CHECK_INTERVAL_MS = 1_500;

export class Access {
  readonly #revoked: ((subject: string) => void) | undefined;
  /** The queue of each subscription. */
  readonly #subscribed: Map<Subscription, string> = new Map();
  #timer: NodeJS.Timeout | undefined;
  readonly #permissions: Permissions | undefined;
  readonly #routing: Routing;
  readonly #exists: (queue: string) => boolean;
  readonly #principal: NatsPrincipal | undefined;

  /**
   * Without permissions, everything is permitted.
   * `revoked` is called with the subject if a queue that the login is subscribed to may no longer be read.
   */
  constructor(
    permissions: Permissions | undefined,
    routing: Routing,
    exists: (queue: string) => boolean,
    principal?: NatsPrincipal,
    revoked?: (subject: string) => void,
  ) {
    this.#revoked = revoked;
    this.#exists = exists;
    this.#principal = principal;
    this.#permissions = permissions;
    this.#routing = routing;
  }

  get mayReply(): boolean {
    return this.#permissions?.mayReply !== false;
  }

  async mayConfigureExchange(exchange: string): Promise<Refusal | undefined> {
    return exchange === ""
      ? undefined
      : await this.mayConfigure(exchangeKey(exchange), need("configure", "exchange", exchange));
  }

  async mayConfigureQueue(queue: string): Promise<Refusal | undefined> {
    return queue === "" ? undefined : await this.mayConfigure(queueKey(queue), need("configure", "queue", queue));
  }

  /**
   * The gateway's login publishes dead letters, so whoever directs messages to an exchange must be permitted to use it.
   */
  async mayForward(
    kind: Need["kind"],
    source: string,
    destination: DeadLetterPolicy | undefined,
  ): Promise<Refusal | undefined> {
    if (this.#permissions === undefined || destination === undefined) return undefined;
    const { exchange, key } = destination;
    const needs = [need("read", kind, source), need("write", "exchange", exchange)];
    if (this.#permissions.forward !== undefined)
      return this.toRefusal(await this.#permissions.forward(source, exchange), ...needs);
    const route = this.#routing.toRoute(exchange, key ?? "");
    if (isFault(route)) return undefined;
    const denied = await this.#permissions.publish(key === undefined ? `${route.subject}.>` : route.subject);
    if (denied === undefined) return undefined;
    const target = exchange === "" ? key && queueKey(toWord("queue", key)) : exchangeKey(exchange);
    return target && (await this.mayConfigure(target)) === undefined ? undefined : this.toRefusal(denied, ...needs);
  }

  async mayConfigureBinding(binding: BindingSpec): Promise<Refusal | undefined> {
    const isEmpty = binding.queue === "" || binding.exchange === "";
    return isEmpty
      ? undefined
      : await this.mayConfigure(bindingKey(binding), ...bindingNeeds("queue", binding.queue, binding.exchange));
  }

  async mayConfigure(key: string, ...needs: readonly Need[]): Promise<Refusal | undefined> {
    return this.toRefusal(await this.#permissions?.configure(key), ...needs);
  }

  async mayRead(name: string): Promise<Refusal | undefined> {
    if (name === "") return undefined;
    return this.toRefusal(await this.#permissions?.read(toWord("queue", name)), { right: "read", kind: "queue", name });
  }

  /**
   * Checks the right to see reports on an object's messages. Pages repeat this for many objects, so a refusal logs
   * nothing.
   */
  async mayList(kind: Need["kind"], name: string): Promise<Refusal | undefined> {
    const principal = this.#principal;
    const read: Need = { right: "read", kind, name };
    if (principal?.lacks?.(read)) return refuseAccess(read, principal);
    const permissions = this.#permissions?.quiet ?? this.#permissions;
    const word = toWord(kind, name);
    if (kind === "queue") return name === "" ? undefined : this.toRefusal(await permissions?.read(word), read);
    if (principal?.lacks !== undefined) return undefined;
    // A NATS login has no permission to read an exchange. The default exchange has the messages of every queue.
    if (name === "") return this.toRefusal(await permissions?.configure(SETTINGS_KEY));
    return this.toRefusal(await permissions?.configure(exchangeKey(word)), need("configure", kind, word));
  }

  /** Keeps checking the permission to read the queue, until the subscription is cancelled. */
  watched(name: string, subscription: Subscription): Subscription {
    if (this.#permissions === undefined) return subscription;
    this.#subscribed.set(subscription, toWord("queue", name));
    this.#timer ??= setTimeout(() => void this.#checkReads(), READ_CHECK_INTERVAL_MS).unref();
    return {
      cancel: () => {
        this.#subscribed.delete(subscription);
        return subscription.cancel();
      },
      fetch: (count) => subscription.fetch(count),
      activity: () => subscription.activity?.() ?? "up",
    };
  }

  async #checkReads(): Promise<void> {
    // The subscriptions of a deleted queue are not cancelled.
    for (const [subscription, queue] of this.#subscribed)
      if (!this.#exists(queue)) this.#subscribed.delete(subscription);
    const checks = [...new Set(this.#subscribed.values())].map((queue) =>
      this.#permissions?.read(queue).catch(() => undefined),
    );
    const denied = (await Promise.all(checks)).find((subject) => subject !== undefined);
    this.#timer = this.#subscribed.size > 0 ? this.#timer?.refresh() : undefined;
    if (denied !== undefined) this.#revoked?.(denied);
  }

  /**
   * The refusal for a subject that NATS has denied. It names the missing one of `needs`, or the last if that is
   * unknown.
   */
  toRefusal(denied: string | undefined, ...needs: readonly Need[]): Refusal | undefined {
    if (denied === undefined) return undefined;
    const principal = this.#principal;
    const missing = needs.find((each) => principal?.lacks?.(each)) ?? needs.at(-1);
    if (principal === undefined || missing === undefined) return refuse("not-permitted", { text: denied });
    return refuseAccess(missing, principal, principal.lacks === undefined ? denied : undefined);
  }
}

export function bindingNeeds(kind: Need["kind"], destination: string, source: string): readonly Need[] {
  return [need("write", kind, destination), need("read", "exchange", source)];
}

function need(right: Need["right"], kind: Need["kind"], word: string): Need {
  return { right, kind, name: toName(word) };
}
