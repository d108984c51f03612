/**
 * Without the RabbitMQ profile: policies as arguments of the queues and exchanges that they match. Of several that match the one with the highest
 * priority applies. They are arguments that a client's declaration need not have, so that clients go on declaring as before.
 */
import { isPlacementKey, type JsonObject } from "@amqp/broker";
import { matchNames } from "../../patterns.ts";
import type { PolicyDefinition } from "./format.ts";

/** What a policy asks of a queue or an exchange. */
export interface Applied {
  /** Absent: none matches. */
  readonly policy?: string;
  readonly arguments: JsonObject;
}

/** Keys of policies for queues whose argument holds a number: the lower one applies. */
const NUMBERS: ReadonlySet<string> = new Set([
  "message-ttl",
  "expires",
  "max-length",
  "max-length-bytes",
  "delivery-limit",
]);
const OF_EXCHANGES: ReadonlySet<string> = new Set(["alternate-exchange"]);

/** A delivery limit below zero is none. */
function toLimit(value: unknown): number {
  const limit = Number(value);
  return limit < 0 ? Number.POSITIVE_INFINITY : limit;
}

export class Policies {
  readonly #policies: readonly (PolicyDefinition & { readonly matches: ReadonlySet<string> })[];

  private constructor(policies: readonly (PolicyDefinition & { readonly matches: ReadonlySet<string> })[]) {
    this.#policies = policies.toSorted((one, other) => other.priority - one.priority);
  }

  /**
   * @param names of all queues and exchanges that will be asked for
   * @param problems what is wrong with policies is added here
   */
  static async read(
    policies: readonly PolicyDefinition[],
    names: readonly string[],
    problems: string[],
  ): Promise<Policies> {
    if (policies.length === 0) return new Policies([]);
    const patterns = policies.map(({ pattern }) => ({ source: pattern, flags: /\\[pP]\{/.test(pattern) ? "u" : "" }));
    const matched = await matchNames(patterns, [...new Set(names)]);
    if (matched === undefined) {
      problems.push("the patterns of the policies take too long: write them simpler");
      return new Policies([]);
    }
    return new Policies(
      policies.flatMap((policy, place) => {
        const matches = matched[place];
        if (matches !== undefined) return [{ ...policy, matches }];
        problems.push(`policy ${policy.name}: its pattern ${policy.pattern} cannot be read: write it in another way`);
        return [];
      }),
    );
  }

  /** What applies to a queue that is declared with these arguments. */
  ofQueue(vhost: string, name: string, declared: JsonObject): Applied {
    const type = declared["x-queue-type"] ?? "classic";
    const policy = this.#find(vhost, name, [
      "all",
      "queues",
      `${type}_queues`,
      ...(type === "stream" ? ["streams"] : []),
    ]);
    if (policy === undefined) return { arguments: {} };
    const applied: Record<string, unknown> = {};
    for (const [key, value] of Object.entries(policy.definition)) {
      if (isPlacementKey(key) || OF_EXCHANGES.has(key)) continue;
      const own = declared[`x-${key}`];
      // An argument goes before a policy.
      if (own === undefined) applied[`x-${key}`] = value;
      else if (NUMBERS.has(key) && toLimit(value) < toLimit(own)) applied[`x-${key}`] = value;
    }
    return { policy: policy.name, arguments: applied };
  }

  ofExchange(vhost: string, name: string, declared: JsonObject): Applied {
    const policy = this.#find(vhost, name, ["all", "exchanges"]);
    if (policy === undefined) return { arguments: {} };
    const asked = Object.entries(policy.definition).filter(([key]) => OF_EXCHANGES.has(key) && !(key in declared));
    return { policy: policy.name, arguments: Object.fromEntries(asked) };
  }

  #find(vhost: string, name: string, applyTo: readonly string[]): PolicyDefinition | undefined {
    return this.#policies.find(
      (policy) => policy.vhost === vhost && applyTo.includes(policy["apply-to"]) && policy.matches.has(name),
    );
  }
}
