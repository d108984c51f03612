// The shared access keys of one queue or topic, and their validation.
import type { EntityKind } from "./description.ts";
import { DescriptionError } from "./description-error.ts";

/** The rights of an Azure Service Bus shared access key. */
export const RIGHTS = ["Listen", "Send", "Manage"] as const;
/** A right of a key's holder. Manage includes the others. */
export type Right = (typeof RIGHTS)[number];

/** A pair of shared access keys for one Azure Service Bus queue, or for one topic and its subscriptions. */
export interface AuthorizationRule {
  readonly name: string;
  readonly rights: readonly Right[];
  readonly primaryKey: string;
  readonly secondaryKey: string;
}

/** Azure's limit on an entity's authorization rules. */
const MAX_RULES = 12;

/** @throws DescriptionError */
export function checkAuthorizationRules(kind: EntityKind, rules: readonly AuthorizationRule[] = []): void {
  const fail = (text: string): never => {
    throw new DescriptionError(`AuthorizationRules: ${text}`);
  };
  if (kind === "subscription" && rules.length > 0) fail("a subscription has none; set them on its topic");
  if (rules.length > MAX_RULES) fail(`an entity has at most ${MAX_RULES}`);
  if (new Set(rules.map(({ name }) => name)).size < rules.length) fail("two rules have the same KeyName");
  for (const { name, rights, primaryKey, secondaryKey } of rules) {
    if ([name, primaryKey, secondaryKey].includes("")) fail("KeyName and the keys must not be empty");
    if (!rights.every((right) => RIGHTS.includes(right)))
      fail(`the rights of '${name}' must be among ${RIGHTS.join(", ")}`);
  }
}
