/**
 * Computes the effective settings of a queue or an exchange from its arguments and the policies that match it. As in RabbitMQ,
 * one policy and one operator policy apply, those of the highest priority. Of two limits the lower counts; otherwise an
 * argument wins.
 */
import type { AppliedPolicies, Exchange, Policy, Queue, QueuePolicy, Settings } from "@amqp/topology";
import { parseAge } from "@amqp/topology";
import { toName, toWord } from "@amqp/translator";
import { hasArgument } from "../ports/difference.ts";
import { isPlacementKey } from "./changes.ts";
import { compilePattern, firstMatch } from "./patterns.ts";

/** RabbitMQ 4's default for quorum queues. */
const DEFAULT_DELIVERY_LIMIT = 20;

const STREAM_KEYS: readonly string[] = ["max-age", "max-length-bytes", "alternate-exchange"];

type Definition = Policy["definition"];
type Policies = Pick<Settings, "policies" | "operatorPolicies">;
type DeclaredQueue = Pick<Queue, "name" | "type" | "arguments" | "policy" | "applied">;

export function declaredPolicy({ policy, applied }: Pick<Queue, "policy" | "applied">): QueuePolicy | undefined {
  return applied === undefined ? policy : applied.declared;
}

/** @throws PatternTooSlow */
export function effectiveOfQueue(queue: DeclaredQueue, settings: Policies): Pick<Queue, "policy" | "applied"> {
  const declared = declaredPolicy(queue);
  if (queue.type === "stream") return effectiveOfStream(queue.name, declared, settings);
  // Likewise a policy with an age is for stream queues only.
  const policies = settings.policies.filter(({ definition }) => !("max-age" in definition));
  const matched = match({ ...settings, policies }, queue.name, ["all", "queues", `${queue.type}_queues`]);
  if (matched === undefined && queue.type !== "quorum") return defined({ policy: declared });
  const applied = defined({ definition: {}, ...matched, declared });
  return { policy: merge(queue, declared ?? {}, applied.definition), applied };
}

/** As in RabbitMQ, a policy overrides the arguments of a stream queue, and does not match if it has a key for other queue types. */
function effectiveOfStream(
  name: string,
  declared: QueuePolicy | undefined,
  settings: Policies,
): Pick<Queue, "policy" | "applied"> {
  const fits = ({ definition }: Policy): boolean =>
    Object.keys(definition).every((key) => STREAM_KEYS.includes(key) || isPlacementKey(key));
  const fitting = {
    policies: settings.policies.filter(fits),
    operatorPolicies: settings.operatorPolicies.filter(fits),
  };
  const matched = match(fitting, name, ["all", "queues", "streams"]);
  if (matched === undefined) return defined({ policy: declared });
  const policy = defined({
    retainedMs: parseAge(matched.definition["max-age"]) ?? declared?.retainedMs,
    retainedBytes: lower(matched.definition["max-length-bytes"]) ?? declared?.retainedBytes,
  });
  return { policy, applied: defined({ ...matched, declared }) };
}

/** @throws PatternTooSlow */
export function effectiveOfExchange(
  { name, alternate, applied }: Pick<Exchange, "name" | "alternate" | "applied">,
  { policies }: Policies,
): Pick<Exchange, "alternate" | "applied"> {
  const declared = applied === undefined ? alternate : applied.declared;
  const matched = match({ policies, operatorPolicies: [] }, name, ["all", "exchanges"]);
  return defined({
    alternate: declared ?? exchangeWord(matched?.definition["alternate-exchange"]),
    applied: matched && defined({ ...matched, declared }),
  });
}

function merge(queue: DeclaredQueue, declared: QueuePolicy, definition: Definition): QueuePolicy {
  const exchange = declared.deadLetter?.exchange ?? exchangeWord(definition["dead-letter-exchange"]);
  const key = declared.deadLetter?.key ?? (definition["dead-letter-routing-key"] as string | undefined);
  const overflow = definition.overflow as QueuePolicy["overflow"];
  const common = defined({
    ...declared,
    ttl: lower(declared.ttl, definition["message-ttl"]),
    expires: lower(declared.expires, definition.expires),
    consumerTimeoutMs: lower(declared.consumerTimeoutMs, definition["consumer-timeout"]),
    maxLength: lower(declared.maxLength, definition["max-length"]),
    maxBytes: lower(declared.maxBytes, definition["max-length-bytes"]),
    deadLetter: exchange === undefined ? undefined : defined({ exchange, key }),
    overflow: declared.overflow ?? overflow,
  });
  if (queue.type !== "quorum") return common;
  const isLimitSet = "delivery-limit" in definition || hasArgument(queue.arguments, "x-delivery-limit");
  const keeps =
    definition["dead-letter-strategy"] === "at-least-once" && !hasArgument(queue.arguments, "x-dead-letter-strategy");
  return defined({
    ...common,
    // The one setting for which a policy overrides the argument.
    overflow: overflow === "reject-publish-dlx" ? "drop-head" : (overflow ?? declared.overflow),
    deliveryLimit:
      lower(declared.deliveryLimit, definition["delivery-limit"]) ?? (isLimitSet ? undefined : DEFAULT_DELIVERY_LIMIT),
    keepsDeadLetters: keeps || declared.keepsDeadLetters,
  });
}

function match(settings: Policies, word: string, targets: readonly string[]): AppliedPolicies<never> | undefined {
  const [own, operator] = [settings.policies, settings.operatorPolicies].map((all) => best(all, toName(word), targets));
  if (own === undefined && operator === undefined) return undefined;
  const capped = Object.entries(operator?.definition ?? {}).map(([key, cap]) => [
    key,
    lower(own?.definition[key], cap) ?? cap,
  ]);
  const definition: Definition = { ...own?.definition, ...Object.fromEntries(capped) };
  return defined({ policy: own?.name, operatorPolicy: operator?.name, definition });
}

const MATCHES_NOTHING = /(?!)/;
const compiled: WeakMap<Policy, RegExp> = new WeakMap();

function best(policies: readonly Policy[], name: string, targets: readonly string[]): Policy | undefined {
  const ranked = policies
    .filter((policy) => targets.includes(policy["apply-to"]))
    .sort((a, b) => b.priority - a.priority || (a.name < b.name ? -1 : 1));
  const patterns = ranked.map((policy) => {
    const pattern = compiled.get(policy) ?? compilePattern(policy.pattern) ?? MATCHES_NOTHING;
    compiled.set(policy, pattern);
    return pattern;
  });
  return ranked[firstMatch(patterns, name)];
}

/** A negative limit is none. */
function lower(...limits: readonly unknown[]): number | undefined {
  const set = limits.filter((limit): limit is number => typeof limit === "number" && limit >= 0);
  return set.length === 0 ? undefined : Math.min(...set);
}

function exchangeWord(name: unknown): string | undefined {
  return typeof name === "string" ? toWord("exchange", name) : undefined;
}

/** Without its undefined fields, as it is after JSON. */
function defined<T extends object>(fields: T): { [K in keyof T]: Exclude<T[K], undefined> } {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as never;
}

export function dropHeadLimit(
  policy: QueuePolicy | undefined,
): { readonly messages: number; readonly bytes: number } | undefined {
  if (policy === undefined || (policy.maxLength ?? policy.maxBytes) === undefined) return undefined;
  if ((policy.overflow ?? "drop-head") !== "drop-head") return undefined;
  return { messages: policy.maxLength ?? Number.POSITIVE_INFINITY, bytes: policy.maxBytes ?? Number.POSITIVE_INFINITY };
}

/** Whether messages leave such a queue without a consumer. */
export function needsWatching(policy: QueuePolicy | undefined): boolean {
  return (policy?.ttl ?? policy?.deadLetter ?? dropHeadLimit(policy)) !== undefined;
}
