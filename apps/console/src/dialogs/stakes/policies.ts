/** What is at stake when a policy is saved or deleted, or when definitions are imported. */
import { get, pathOf, type Queue } from "../../api/api.ts";
import { duration, messages, plural } from "../../words.ts";
import type { Line, Stake } from "../at-stake.ts";
import { POLICY_KEYS } from "../keys.ts";
import { describeCount, heldIn, naming, queuesIn } from "./shared.ts";

export interface Policy {
  readonly vhost: string;
  readonly name: string;
  readonly pattern: string;
  readonly "apply-to": string;
  readonly priority: number;
  readonly definition: Readonly<Record<string, unknown>>;
}

/** The API's list of one kind of policy. */
export type PolicyList = "policies" | "operator-policies";

const QUEUE_TYPES: Readonly<Record<string, string>> = {
  classic_queues: "classic",
  quorum_queues: "quorum",
  streams: "stream",
  exchanges: "none",
};

const STREAM_KEYS: readonly string[] = ["max-age", "max-length-bytes", "alternate-exchange"];

/** A policy with an age is for streams only, and one with a key of other queues is not for them. */
function fits({ definition }: Policy, type: string): boolean {
  if (type !== "stream") return !("max-age" in definition);
  return Object.keys(definition).every((key) => STREAM_KEYS.includes(key) || !(key in POLICY_KEYS));
}

/** @throws SyntaxError */
function matcherOf(policy: Policy): (queue: Queue) => boolean {
  const { pattern, "apply-to": target } = policy;
  const expression = pattern.startsWith("(?i)") ? new RegExp(pattern.slice("(?i)".length), "i") : new RegExp(pattern);
  return ({ name, type }) => (QUEUE_TYPES[target] ?? type) === type && expression.test(name) && fits(policy, type);
}

/**
 * The queues for which the gateway would choose the policy among `others`: by priority, and then by name.
 * @throws SyntaxError
 */
function governedBy(policy: Policy, others: readonly Policy[], queues: readonly Queue[]): readonly Queue[] {
  const isStronger = ({ name, priority }: Policy): boolean =>
    name !== policy.name && (priority === policy.priority ? name < policy.name : priority > policy.priority);
  const stronger = others.filter(isStronger).map(matcherOf);
  return queues.filter(matcherOf(policy)).filter((queue) => !stronger.some((matches) => matches(queue)));
}

/** The losses that come after the gateway has answered, so that its answer cannot count them. */
function expiries({ definition }: Policy, queues: readonly Queue[]): readonly Line[] {
  const { expires, "message-ttl": ttl, "max-age": age } = definition;
  const filled = queues.filter((queue) => heldIn([queue]) !== 0);
  const unused = filled.filter(({ consumers }) => consumers === 0);
  const expiring = filled.filter(({ type }) => type !== "stream");
  return [
    typeof expires === "number" &&
      naming(
        `After ${duration(expires)} without use, ${describeCount(heldIn(unused))} will be deleted with these queues`,
        unused,
      ),
    typeof ttl === "number" &&
      naming(`Up to ${describeCount(heldIn(expiring))} will expire at the age of ${duration(ttl)} in`, expiring),
    typeof age === "string" && naming(`Messages older than ${age} will be deleted from`, filled),
  ];
}

/** A classic queue's argument overrides the policy. A quorum queue's does not, and it lacks reject-publish-dlx. */
function dropsHead({ type, arguments: { "x-overflow": own } }: Queue, overflow: unknown): boolean {
  if (type === "quorum") return (overflow ?? own) !== "reject-publish";
  return (own ?? overflow ?? "drop-head") === "drop-head";
}

function overflows({ definition }: Policy, queues: readonly Queue[]): readonly Line[] {
  const { "max-length": length, "max-length-bytes": bytes, overflow } = definition;
  const filled = queues.filter((queue) => queue.messages_ready !== 0 && dropsHead(queue, overflow));
  const excessOf = (queue: Queue): number =>
    typeof length === "number" && queue.type !== "stream" ? Math.max(0, (queue.messages_ready ?? 0) - length) : 0;
  const excess = filled.reduce((sum, queue) => sum + excessOf(queue), 0);
  return [
    naming(`The length limit would drop or dead-letter up to ${messages(excess)} of`, filled.filter(excessOf)),
    typeof bytes === "number" && naming("The limit on bytes can drop or dead-letter messages of", filled),
  ];
}

const lossesBy = (policy: Policy, queues: readonly Queue[]): readonly Line[] => [
  ...overflows(policy, queues),
  ...expiries(policy, queues),
];

const describeQueues = (queues: readonly Queue[]): string =>
  `${plural(queues.length, "queue")} with ${describeCount(heldIn(queues))}`;

function stateOf(list: PolicyList, vhost: string): Promise<[readonly Policy[], readonly Queue[]]> {
  return Promise.all([get<readonly Policy[]>(pathOf(list, vhost)), queuesIn(vhost)]);
}

/** The queues to which the stored policy of that name applies now. */
function queuesUnder(list: PolicyList, name: string, queues: readonly Queue[]): readonly Queue[] {
  return queues.filter((queue) => (list === "policies" ? queue.policy : queue.operator_policy) === name);
}

/** What the other policies would do to the queues that the policy of that name releases. */
function successions(name: string, all: readonly Policy[], released: readonly Queue[]): readonly Line[] {
  if (released.length === 0) return [];
  const others = all.filter((each) => each.name !== name);
  return others.flatMap((successor) => {
    const taken = governedBy(successor, others, released);
    return [naming(`The policy ${successor.name} would then apply to`, taken), ...lossesBy(successor, taken)];
  });
}

export async function policyStake(list: PolicyList, policy: Policy): Promise<Stake> {
  const [all, queues] = policy.pattern === "" ? [[], []] : await stateOf(list, policy.vhost);
  const governed = governedBy(policy, all, queues);
  const kept = new Set(governed);
  const released = queuesUnder(list, policy.name, queues).filter((queue) => !kept.has(queue));
  return [
    `At present, it would apply to ${describeQueues(governed)}.`,
    ...lossesBy(policy, governed),
    ...successions(policy.name, all, released),
  ];
}

/** The sentences on expiry that follow the result of a save, with a leading space. The gateway judges the pattern. */
export async function comingExpiries(list: PolicyList, policy: Policy): Promise<string> {
  const governed = stateOf(list, policy.vhost).then(([all, queues]) => governedBy(policy, all, queues));
  const lines = expiries(policy, await governed.catch(() => []));
  return lines.map((line) => (line ? ` ${line}` : "")).join("");
}

export async function policyRemovalStake(list: PolicyList, { vhost, name }: Policy): Promise<Stake> {
  const [all, queues] = await stateOf(list, vhost);
  const own = queuesUnder(list, name, queues);
  return [`At present, it applies to ${describeQueues(own)}.`, ...successions(name, all, own)];
}

type Item = Readonly<Record<string, unknown>>;

/** The sections of a definitions file whose items replace stored ones: the API's list, and the fields of a name. */
const REPLACING = {
  users: ["users", ["name"]],
  permissions: ["permissions", ["user", "vhost"]],
  "topic permissions": ["topic-permissions", ["user", "exchange", "vhost"]],
  policies: ["policies", ["name", "vhost"]],
  "operator policies": ["operator-policies", ["name", "vhost"]],
  shovels: ["parameters/shovel", ["name", "vhost"]],
} as const;

export async function importStake(file: Blob): Promise<Stake> {
  if (file.size === 0) return ["Choose a file to see what it would replace."];
  const json: Readonly<Record<string, readonly Item[] | undefined>> = JSON.parse(await file.text());
  const section = (name: string): readonly Item[] => json[name]?.map((item) => ({ vhost: "/", ...item })) ?? [];
  const parameters = (component: string): readonly Item[] =>
    section("parameters").filter((each) => each.component === component);
  const items = {
    users: section("users"),
    permissions: section("permissions"),
    "topic permissions": section("topic_permissions"),
    policies: section("policies"),
    "operator policies": parameters("operator_policy").map((each) => ({ ...each, ...Object(each.value) })),
    shovels: parameters("shovel"),
  };
  const lines: Line[] = [];
  let total = 0;
  for (const [noun, [list, fields]] of Object.entries(REPLACING)) {
    const nameOf = (item: Item): string => fields.map((field) => item[field]).join(" in ");
    const given = items[noun as keyof typeof items].map(nameOf);
    const stored = new Set(given.length === 0 ? [] : (await get<readonly Item[]>(list)).map(nameOf));
    const present = given.filter((name) => stored.has(name)).map((name) => ({ name }));
    total += present.length;
    lines.push(naming(`Existing ${noun}`, present));
  }
  const queues = await queuesIn();
  for (const kind of [items.policies, items["operator policies"]]) {
    const policies = kind.map((each) => ({ priority: 0, "apply-to": "all", ...each }) as Policy);
    for (const policy of policies) {
      const isHere = ({ vhost }: { readonly vhost: string }): boolean => vhost === policy.vhost;
      lines.push(...lossesBy(policy, governedBy(policy, policies.filter(isHere), queues.filter(isHere))));
    }
  }
  return [`At present, this would replace up to ${plural(total, "item")}.`, ...lines];
}
