// The quotas of Azure's Standard tier for entities and rules, which the gateway itself does not need.
import { withoutNamespace } from "./addresses.ts";
import { type EntityDescription, PARTITION_SIZES_MB, PARTITIONS, readOptions, wholeProperties } from "./description.ts";
import { DescriptionError, TooManyEntities } from "./description-error.ts";
import type { RuleDescription } from "./rule.ts";

const MAX_RULE_NAME_CHARS = 50;
const MAX_SQL_CHARS = 1_024;
const MAX_ACTION_STATEMENTS = 32;
const MAX_SQL_FILTERS = 2_000;
const MAX_CORRELATION_FILTERS = 100_000;
const MAX_SUBSCRIPTIONS = 2_000;
const MAX_ENTITIES = 10_000;
const MAX_PARTITIONED_ENTITIES = 100;

/** `siblings` are the other rules of its topic. @throws DescriptionError */
export function checkTierRule(
  { name, filter, action = "" }: RuleDescription,
  siblings: readonly RuleDescription[],
): void {
  if (name.length > MAX_RULE_NAME_CHARS)
    throw new DescriptionError(`a rule's name has at most ${MAX_RULE_NAME_CHARS} characters in Azure`);
  const isSql = typeof filter === "string";
  if (Math.max(isSql ? filter.length : 0, action.length) > MAX_SQL_CHARS)
    throw new DescriptionError(`a filter or action has at most ${MAX_SQL_CHARS} characters in Azure`);
  // Strings, quoted names and property names can contain these words too.
  const statements = action.replace(/'[^']*'|"[^"]*"|\[[^\]]*\]/g, "").match(/(?<![\w.@$])(?:SET|REMOVE)\b/gi) ?? [];
  if (statements.length > MAX_ACTION_STATEMENTS)
    throw new DescriptionError(`an action has at most ${MAX_ACTION_STATEMENTS} statements in Azure`);
  const alike = siblings.filter((each) => (typeof each.filter === "string") === isSql);
  if (isSql) requireBelow(alike, MAX_SQL_FILTERS, "SQL filters in a topic");
  else requireBelow(alike, MAX_CORRELATION_FILTERS, "correlation filters in a topic");
}

/** @throws DescriptionError */
export function checkTierSize(entity: EntityDescription): void {
  if (entity.kind === "subscription") return;
  const partitions = readOptions(entity).isPartitioned === true ? PARTITIONS : 1;
  if (PARTITION_SIZES_MB.includes(Number(wholeProperties(entity).MaxSizeInMegabytes) / partitions)) return;
  const sizes = PARTITION_SIZES_MB.join(", ");
  throw new DescriptionError(`${withoutNamespace(entity.path)}: MaxSizeInMegabytes must be one of ${sizes} in Azure`, {
    property: "MaxSizeInMegabytes",
  });
}

/**
 * `siblings` are the other subscriptions of its topic, or the other entities of its namespace. @throws DescriptionError
 */
export function checkTierCount(entity: EntityDescription, siblings: readonly EntityDescription[]): void {
  if (entity.kind === "subscription") {
    requireBelow(siblings, MAX_SUBSCRIPTIONS, "subscriptions in a topic");
    const rules = siblings.flatMap((each) => each.rules);
    for (const rule of entity.rules) checkTierRule(rule, rules);
    return;
  }
  const others = siblings.filter(({ kind }) => kind !== "subscription");
  requireBelow(others, MAX_ENTITIES, "queues and topics");
  const isPartitioned = (each: EntityDescription): boolean => readOptions(each).isPartitioned === true;
  if (isPartitioned(entity))
    requireBelow(others.filter(isPartitioned), MAX_PARTITIONED_ENTITIES, "partitioned queues and topics");
}

function requireBelow({ length }: readonly unknown[], most: number, what: string): void {
  if (length >= most)
    throw new TooManyEntities(`Azure allows ${most} ${what}: delete some, or unset AMQP_SERVICEBUS_TIER`);
}
