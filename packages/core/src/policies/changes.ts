/** Changes to the settings of a virtual host, and their validation. */
import type { Policy, Settings } from "@amqp/topology";
import { parseAge, type QueueSetting, queueSettings, type SettingValue } from "@amqp/topology";
import type { SettingsChange } from "../ports/settings-change.ts";
import { type Refusal, refuse } from "../refusals.ts";
import { toTenantScope } from "../storage/tenant.ts";
import { compilePattern } from "./patterns.ts";

type Validator = (value: unknown) => boolean;

const isShortString: Validator = (value) => typeof value === "string" && Buffer.byteLength(value) <= 255;

function validatorOf(kind: SettingValue): Validator {
  if (kind.type === "integer")
    return (value) => Number.isInteger(value) && Number(value) >= (kind.min ?? Number(value));
  if (kind.type === "choice") return (value) => kind.choices.includes(value as string);
  if (kind.type === "flag") return (value) => typeof value === "boolean";
  return kind.type === "age" ? (value) => parseAge(value) !== undefined : isShortString;
}

function keysWhere(isListed: (setting: QueueSetting) => unknown): [string, Validator][] {
  return queueSettings().flatMap(([, row]) => (isListed(row) ? [[row.key, validatorOf(row.value)]] : []));
}

const OPERATOR_KEYS: ReadonlyMap<string, Validator> = new Map(keysWhere(({ isOperatorKey }) => isOperatorKey));
const KEYS: ReadonlyMap<string, Validator> = new Map([
  ...keysWhere(({ merge }) => merge),
  ["alternate-exchange", isShortString],
]);
/** Without an upstream, which cannot exist here, the further keys have no effect in RabbitMQ either. */
const KEYS_WITH_FEDERATION: ReadonlyMap<string, Validator> = new Map([
  ...KEYS,
  ["federation-upstream", isShortString],
  ["federation-upstream-set", isShortString],
]);
const TARGETS: readonly string[] = ["all", "exchanges", "queues", "classic_queues", "quorum_queues", "streams"];

/**
 * Whether a policy key only says where and how RabbitMQ stores a queue, or how long it waits for an unreachable node.
 * JetStream and the gateways' leases decide that here.
 */
export function isPlacementKey(key: string): boolean {
  return /^(ha-.*|max-in-memory-.*|queue-(mode|version|master-locator|leader-locator)|target-group-size|member-placement-tag|consumer-disconnected-timeout|initial-cluster-size|stream-(max-segment|filter)-size-bytes)$/.test(
    key,
  );
}

/** Why the change is invalid, whatever the virtual host holds. */
export function checkSettingsChange(change: SettingsChange): Refusal | undefined {
  let text: string | undefined;
  if ("put" in change) {
    const keys = change.acceptsFederationKeys === true ? KEYS_WITH_FEDERATION : KEYS;
    text = faultOf(change.put, change.part === "policies" ? keys : OPERATOR_KEYS);
  }
  if ("set" in change && !(isShortString(change.set.name) && /^\P{Cc}+$/u.test(change.set.name)))
    text = "the name must have 1 to 255 bytes and no control characters";
  if ("add" in change && toTenantScope(change.add, "rabbitmq") === undefined)
    text = "the name of the virtual host is empty, too long, or has control characters";
  return text === undefined ? undefined : refuse("invalid-setting", { text });
}

function faultOf(policy: Policy, keys: ReadonlyMap<string, Validator>): string | undefined {
  if (policy.name === "") return "a policy needs a name";
  if (compilePattern(policy.pattern) === undefined)
    return `the pattern is not a valid JavaScript regular expression: ${policy.pattern}`;
  if (!TARGETS.includes(policy["apply-to"])) return `apply-to must be one of ${TARGETS.join(", ")}`;
  if (!Number.isInteger(policy.priority)) return "priority must be an integer";
  const entries = Object.entries(policy.definition);
  for (const [key, value] of entries.filter(([name]) => !isPlacementKey(name))) {
    const isValid = keys.get(key);
    if (isValid === undefined) {
      // All keys together are longer than the text of a refusal may be.
      const alike = [...keys.keys()].filter((known) =>
        known.split("-").some((word) => key.split(/[-_]/).includes(word)),
      );
      const remedy =
        alike.length > 0 ? `did you mean ${alike.slice(0, 3).join(" or ")}?` : "docs/users/policies.md lists the keys";
      return `Validation failed: '${key}' is not recognised in this policy; ${remedy}`;
    }
    if (!isValid(value)) return `'${key}' cannot be ${JSON.stringify(value)}`;
  }
  const {
    "delayed-retry-type": retry = "disabled",
    "delayed-retry-min": min,
    "delayed-retry-max": max,
  } = policy.definition;
  if (retry !== "disabled" && min === undefined)
    return `delayed-retry-min is required when delayed-retry-type is ${retry}`;
  if (Number(max) < Number(min)) return "delayed-retry-max must not be smaller than delayed-retry-min";
  return entries.length === 0 ? "the definition is empty" : undefined;
}

/** The changed part of the settings. */
export function applyChange(settings: Settings, change: SettingsChange): Partial<Settings> {
  if (change.part === "metadata") return { metadata: { ...settings.metadata, ...change.merge } };
  if (change.part === "parameters") {
    const [{ component, vhost, name }, added] = "set" in change ? [change.set, [change.set]] : [change.clear, []];
    const others = settings.parameters?.filter(
      (each) => each.component !== component || each.vhost !== vhost || each.name !== name,
    );
    return { parameters: [...(others ?? []), ...added] };
  }
  if ("add" in change) return { vhosts: [...new Set([...settings.vhosts, change.add])] };
  if (change.part === "vhosts") {
    // A later virtual host of the same name must not inherit shovels.
    const parameters = settings.parameters?.filter(({ vhost }) => vhost !== change.remove);
    return { vhosts: settings.vhosts.filter((name) => name !== change.remove), ...(parameters && { parameters }) };
  }
  const [changed, added] = "put" in change ? [change.put.name, [change.put]] : [change.remove, []];
  return { [change.part]: [...settings[change.part].filter(({ name }) => name !== changed), ...added] };
}
