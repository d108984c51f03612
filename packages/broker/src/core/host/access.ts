/**
 * Asks NATS whether a login may perform an operation. Names are subject tokens, except that of {@link Access.mayRead}. An empty
 * name has no bucket key to check: the operation itself refuses it.
 */
import { bindingKey, type DeadLetterPolicy, exchangeKey, queueKey } from "@amqp/topology";
import { isFault, toName, toWord } from "@amqp/translator";
import { type Refusal, refuse } from "../../refusals.ts";
import type { Permissions } from "../ports/jetstream.ts";
import { type NatsPrincipal, type Need, refuseAccess } from "../ports/needs.ts";
import type { BindingSpec } from "../ports/virtual-host.ts";
import type { Routing } from "../routing/routing.ts";

export class Access {
  readonly #permissions: Permissions | undefined;
  readonly #routing: Routing;
  readonly #principal: NatsPrincipal | undefined;

  /** Without permissions, everything is permitted. */
  constructor(permissions: Permissions | undefined, routing: Routing, principal?: NatsPrincipal) {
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

  /** The gateway's login publishes dead letters, so whoever directs messages to an exchange must be permitted to use it. */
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

  /** The refusal for a subject that NATS has denied. It names the missing one of `needs`, or the last if that is unknown. */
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
