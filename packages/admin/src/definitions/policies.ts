/**
 * Without the RabbitMQ profile, policies become arguments of the queues and exchanges that they match; the matching
 * policy with the highest priority applies. A client's declaration may omit these arguments, so clients can declare as
 * before.
 */
import { isPlacementKey } from "@amqp/core";
import type { JsonObject } from "@amqp/protocols";
import { queueSettings } from "@amqp/topology";
import { matchNames } from "../util/patterns.ts";
import type { PolicyDefinition } from "./format.ts";
import { isFederationKey } from "./parameters.ts";

/** The arguments that a policy gives a queue or an exchange. */
export interface Applied {
  /** The name of the policy; absent if none matches. */
  readonly policy?: string;
  readonly arguments: JsonObject;
}

/** Keys of policies for queues whose argument holds a number: the lower one applies. */
const NUMERIC_KEYS: ReadonlySet<string> = new Set(
  queueSettings().flatMap(([, { key, merge }]) => (merge === "lower" ? [key] : [])),
);
const EXCHANGE_KEYS: ReadonlySet<string> = new Set(["alternate-exchange"]);

/** A negative delivery limit means no limit. */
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
   * @param names all queues and exchanges that will be looked up
   * @param problems receives the errors of invalid policies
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
      problems.push("the policy patterns take too long to match: simplify them");
      return new Policies([]);
    }
    return new Policies(
      policies.flatMap((policy, place) => {
        const matches = matched[place];
        if (matches !== undefined) return [{ ...policy, matches }];
        problems.push(
          `policy ${policy.name}: its pattern ${policy.pattern} is not a supported regular expression: rewrite it`,
        );
        return [];
      }),
    );
  }

  /** The policy arguments for a queue that is declared with these arguments. */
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
      if (isPlacementKey(key) || isFederationKey(key) || EXCHANGE_KEYS.has(key)) continue;
      const own = declared[`x-${key}`];
      // A declared argument takes precedence over a policy.
      if (own === undefined) applied[`x-${key}`] = value;
      else if (NUMERIC_KEYS.has(key) && toLimit(value) < toLimit(own)) applied[`x-${key}`] = value;
    }
    return { policy: policy.name, arguments: applied };
  }

  ofExchange(vhost: string, name: string, declared: JsonObject): Applied {
    const policy = this.#find(vhost, name, ["all", "exchanges"]);
    if (policy === undefined) return { arguments: {} };
    const asked = Object.entries(policy.definition).filter(([key]) => EXCHANGE_KEYS.has(key) && !(key in declared));
    return { policy: policy.name, arguments: Object.fromEntries(asked) };
  }

  #find(vhost: string, name: string, applyTo: readonly string[]): PolicyDefinition | undefined {
    return this.#policies.find(
      (policy) => policy.vhost === vhost && applyTo.includes(policy["apply-to"]) && policy.matches.has(name),
    );
  }
}
