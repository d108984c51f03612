/**
 * Computes the effective settings of a queue or an exchange from its arguments and the policies that match it. As in
 * RabbitMQ, one policy and one operator policy apply, those of the highest priority. Of two limits the lower counts;
 * otherwise an argument wins.
 */
import type { AppliedPolicies, Exchange, Policy, Queue, QueuePolicy, Settings } from "@amqp/topology";
import { type QueueSettings, queueSettings, toQueuePolicy, toQueueSettings, toStoredSetting } from "@amqp/topology";
import { toName, toWord } from "@amqp/translator";
import { hasArgument } from "../ports/difference.ts";
import type { DeathReason, Outcome } from "../ports/message.ts";
import { shovelSuffixIn } from "../ports/records/shovels.ts";
import { isPlacementKey } from "./changes.ts";
import { compilePattern, firstMatch } from "./patterns.ts";
import type { TtlHistory } from "./ttl-history.ts";

/** RabbitMQ 4's default for quorum queues. */
const DEFAULT_DELIVERY_LIMIT = 20;

const STREAM_KEYS: readonly string[] = [...queueSettings("stream").map(([, { key }]) => key), "alternate-exchange"];

type Definition = Policy["definition"];
type Policies = Pick<Settings, "policies" | "operatorPolicies">;
type DeclaredQueue = Pick<Queue, "name" | "type" | "arguments" | "policy" | "applied">;

export function declaredPolicy({ policy, applied }: Pick<Queue, "policy" | "applied">): QueuePolicy | undefined {
  return applied === undefined ? policy : applied.declared;
}

/** @throws PatternTooSlow */
export function effectiveOfQueue(queue: DeclaredQueue, settings: Policies): Pick<Queue, "policy" | "applied"> {
  const { name, type } = queue;
  const declared = declaredPolicy(queue);
  const fitting = (policies: readonly Policy[]): Policy[] =>
    policies.filter(({ definition }) => fits(definition, type));
  const candidates = { policies: fitting(settings.policies), operatorPolicies: fitting(settings.operatorPolicies) };
  const matched = match(candidates, name, ["all", "queues", type === "stream" ? "streams" : `${type}_queues`]);
  if (matched === undefined && type !== "quorum") return defined({ policy: declared });
  const { expires: _, ...lasting } = matched?.definition ?? {};
  // A shovel's own queue has no consumer while its shovel waits, and the shovel deletes it once it is empty.
  const exempt = shovelSuffixIn(toName(name)) === undefined ? undefined : { definition: lasting };
  const applied = defined({ definition: {}, ...matched, ...exempt, declared });
  return { policy: merge(queue, declared, applied.definition), applied };
}

/**
 * As in RabbitMQ, a policy with an age is for stream queues only, and one with a key of other queues is not for them.
 */
function fits(definition: Definition, type: Queue["type"]): boolean {
  if (type !== "stream") return !("max-age" in definition);
  return Object.keys(definition).every((key) => STREAM_KEYS.includes(key) || isPlacementKey(key));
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

/**
 * The arguments (`x-max-length`) and policy keys (`max-length`) that have no effect, because the other of the two
 * applies.
 */
export function overruledSettings(
  type: Queue["type"],
  args: Readonly<Record<string, unknown>>,
  definition: Readonly<Record<string, unknown>>,
): readonly string[] {
  return [...queueSettings(type)].flatMap(([, { key, merge: rule }]) => {
    const own = args[`x-${key}`];
    const set = definition[key];
    if (own === undefined || set === undefined) return [];
    const isPolicyUsed =
      rule === "policy" || (type === "quorum" && key === "overflow") || (rule === "lower" && lower(own, set) !== own);
    return isPolicyUsed ? `x-${key}` : key;
  });
}

function merge(queue: DeclaredQueue, declared: QueuePolicy | undefined, definition: Definition): QueuePolicy {
  const settings: Partial<Record<keyof QueueSettings, unknown>> = toQueueSettings(declared);
  const isDeclared = (key: string): boolean => hasArgument(queue.arguments, `x-${key}`);
  for (const [field, row] of queueSettings(queue.type)) {
    const own = settings[field];
    const set = toStoredSetting(row.value, definition[row.key]);
    if (row.merge === "lower") settings[field] = lower(own, set);
    if (row.merge === "policy") settings[field] = set ?? own;
    if (row.merge === "argument" && !isDeclared(row.key)) settings[field] = own ?? set;
  }
  if (queue.type === "quorum") {
    // Its policy overrides this argument too, and it has no reject-publish-dlx.
    const overflow = definition.overflow ?? settings.overflow;
    settings.overflow = overflow === "reject-publish-dlx" ? "drop-head" : overflow;
    if (!("delivery-limit" in definition || isDeclared("delivery-limit")))
      settings.deliveryLimit ??= DEFAULT_DELIVERY_LIMIT;
  }
  return toQueuePolicy(settings);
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
  const patterns = ranked.map((policy) =>
    compiled.getOrInsertComputed(policy, () => compilePattern(policy.pattern) ?? MATCHES_NOTHING),
  );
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

/** Drops the undefined fields, as JSON does. */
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
export function needsWatching({
  policy,
  formerTtls = [],
  hasExpiring,
}: TtlHistory & Pick<Queue, "hasExpiring">): boolean {
  if (hasExpiring === true || formerTtls.some(({ ttl }) => ttl !== undefined)) return true;
  return (policy?.ttl ?? policy?.deadLetter ?? dropHeadLimit(policy)) !== undefined;
}

/** As in RabbitMQ, the strategy applies only together with `reject-publish`. */
export function keepsDeadLetters(queue: { readonly policy?: QueuePolicy | undefined } | undefined): boolean {
  const { keepsDeadLetters: keeps, overflow, deadLetter } = queue?.policy ?? {};
  return keeps === true && overflow === "reject-publish" && deadLetter !== undefined;
}

/**
 * Why the queue gives a message up after this outcome; undefined if it does not. `failures` are those before the
 * outcome.
 */
export function deathBy(
  policy: QueuePolicy | undefined,
  outcome: Outcome | "unseen",
  failures: number,
): DeathReason | undefined {
  if (outcome === "discard") return "rejected";
  return outcome === "requeue" && failures >= (policy?.deliveryLimit ?? Number.POSITIVE_INFINITY)
    ? "delivery_limit"
    : undefined;
}
