/**
 * Asks NATS whether a login may perform an operation. Names are subject tokens, except that of {@link Access.mayRead}. An empty
 * name has no key to ask for: the operation itself refuses it.
 */
import { bindingKey, type DeadLetterPolicy, exchangeKey, queueKey } from "@amqp/topology";
import { isFault, toWord } from "@amqp/translator";
import { type Refusal, refuse } from "../refusals.ts";
import type { Permissions } from "./jetstream.ts";
import type { Routing } from "./routing/routing.ts";
import type { BindingSpec } from "./virtual-host.ts";

export class Access {
  readonly #permissions: Permissions | undefined;
  readonly #routing: Routing;

  /** Without permissions, everything is permitted. */
  constructor(permissions: Permissions | undefined, routing: Routing) {
    this.#permissions = permissions;
    this.#routing = routing;
  }

  get mayReply(): boolean {
    return this.#permissions?.mayReply !== false;
  }

  async mayConfigureExchange(exchange: string): Promise<Refusal | undefined> {
    return exchange === "" ? undefined : await this.mayConfigure(exchangeKey(exchange));
  }

  async mayConfigureQueue(queue: string): Promise<Refusal | undefined> {
    return queue === "" ? undefined : await this.mayConfigure(queueKey(queue));
  }

  /** The gateway's login publishes dead letters, so whoever directs messages to an exchange must be permitted to use it. */
  async mayForward(source: string, destination: DeadLetterPolicy | undefined): Promise<Refusal | undefined> {
    if (this.#permissions === undefined || destination === undefined) return undefined;
    const { exchange, key } = destination;
    if (this.#permissions.forward !== undefined) return toRefusal(await this.#permissions.forward(source, exchange));
    const route = this.#routing.toRoute(exchange, key ?? "");
    if (isFault(route)) return undefined;
    const denied = await this.#permissions.publish(key === undefined ? `${route.subject}.>` : route.subject);
    if (denied === undefined) return undefined;
    const target = exchange === "" ? key && queueKey(toWord("queue", key)) : exchangeKey(exchange);
    return target && (await this.mayConfigure(target)) === undefined ? undefined : toRefusal(denied);
  }

  async mayConfigureBinding(binding: BindingSpec): Promise<Refusal | undefined> {
    const isEmpty = binding.queue === "" || binding.exchange === "";
    return isEmpty ? undefined : await this.mayConfigure(bindingKey(binding));
  }

  async mayConfigure(key: string): Promise<Refusal | undefined> {
    return toRefusal(await this.#permissions?.configure(key));
  }

  async mayRead(name: string): Promise<Refusal | undefined> {
    return name === "" ? undefined : toRefusal(await this.#permissions?.read(toWord("queue", name)));
  }
}

function toRefusal(denied: string | undefined): Refusal | undefined {
  return denied === undefined ? undefined : refuse("not-permitted", { text: denied });
}
