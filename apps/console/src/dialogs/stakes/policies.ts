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

/** One policy of each kind applies to a queue, and the two combine. */
type Policies = Readonly<Record<PolicyList, readonly Policy[]>>;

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
  return ({ vhost, name, type }) =>
    vhost === policy.vhost && (QUEUE_TYPES[target] ?? type) === type && expression.test(name) && fits(policy, type);
}

/** Finds the policy that the gateway would choose for a queue: by priority, and then by name. @throws SyntaxError */
function chooserOf(policies: readonly Policy[]): (queue: Queue) => Policy | undefined {
  const ranked = policies.toSorted((a, b) => b.priority - a.priority || (a.name < b.name ? -1 : 1));
  const matchers = ranked.map(matcherOf);
  return (queue) => ranked[matchers.findIndex((matches) => matches(queue))];
}

/** The stored policies after `added` have replaced those with their names. */
function withSaved(stored: readonly Policy[], added: readonly Policy[]): readonly Policy[] {
  const isKept = ({ vhost, name }: Policy): boolean =>
    !added.some((each) => each.vhost === vhost && each.name === name);
  return [...stored.filter(isKept), ...added];
}

/** The queues for which the gateway would choose the policy among `others`. @throws SyntaxError */
function governedBy(policy: Policy, others: readonly Policy[], queues: readonly Queue[]): readonly Queue[] {
  const choose = chooserOf(withSaved(others, [policy]));
  return queues.filter(matcherOf(policy)).filter((queue) => choose(queue) === policy);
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

/** A negative limit is none. */
const lowest = (limits: readonly unknown[]): number =>
  Math.min(...limits.filter((limit): limit is number => typeof limit === "number" && limit >= 0));

/** Finds the sizes above which a queue would drop its oldest messages under these policies. @throws SyntaxError */
function limiterOf(policies: Policies): (queue: Queue) => Readonly<Record<"length" | "bytes", number>> {
  const choosers = [chooserOf(policies.policies), chooserOf(policies["operator-policies"])];
  return (queue) => {
    const [own, operator] = choosers.map((choose) => choose(queue)?.definition);
    if (!dropsHead(queue, operator?.overflow ?? own?.overflow)) return { length: Infinity, bytes: Infinity };
    const limitOf = (key: string): number => {
      const set = lowest([own?.[key], operator?.[key]]);
      // A stream's policy overrides its argument.
      return queue.type === "stream" && set !== Infinity ? set : lowest([set, queue.arguments[`x-${key}`]]);
    };
    return { length: queue.type === "stream" ? Infinity : limitOf("max-length"), bytes: limitOf("max-length-bytes") };
  };
}

/** The losses to the limits that are lower after a change of the policies than before it. @throws SyntaxError */
function overflows(present: Policies, changed: Partial<Policies>, queues: readonly Queue[]): readonly Line[] {
  const [before, after] = [limiterOf(present), limiterOf({ ...present, ...changed })];
  const filled = queues.filter((queue) => queue.messages_ready !== 0);
  const lowered = (limit: "length" | "bytes") => filled.filter((queue) => after(queue)[limit] < before(queue)[limit]);
  const excessOf = (queue: Queue): number => Math.max(0, (queue.messages_ready ?? 0) - after(queue).length);
  const long = lowered("length").filter(excessOf);
  const excess = long.reduce((sum, queue) => sum + excessOf(queue), 0);
  return [
    naming(`The length limit would drop or dead-letter up to ${messages(excess)} of`, long),
    naming("The limit on bytes can drop or dead-letter messages of", lowered("bytes")),
  ];
}

const describeQueues = (queues: readonly Queue[]): string =>
  `${plural(queues.length, "queue")} with ${describeCount(heldIn(queues))}`;

/** The policies and queues of one virtual host, or of all. */
async function stateOf(vhost?: string): Promise<[Policies, readonly Queue[]]> {
  const read = (list: PolicyList) => get<readonly Policy[]>(vhost === undefined ? list : pathOf(list, vhost));
  const [policies, operator, queues] = await Promise.all([
    read("policies"),
    read("operator-policies"),
    queuesIn(vhost),
  ]);
  return [{ policies, "operator-policies": operator }, queues];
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
    return [naming(`The policy ${successor.name} would then apply to`, taken), ...expiries(successor, taken)];
  });
}

export async function policyStake(list: PolicyList, policy: Policy): Promise<Stake> {
  if (policy.pattern === "") return [`At present, it would apply to ${describeQueues([])}.`];
  const [present, queues] = await stateOf(policy.vhost);
  const all = present[list];
  const governed = governedBy(policy, all, queues);
  const kept = new Set(governed);
  const released = queuesUnder(list, policy.name, queues).filter((queue) => !kept.has(queue));
  return [
    `At present, it would apply to ${describeQueues(governed)}.`,
    ...expiries(policy, governed),
    ...successions(policy.name, all, released),
    ...overflows(present, { [list]: withSaved(all, [policy]) }, queues),
  ];
}

/** The sentences on expiry that follow the result of a save, with a leading space. The gateway judges the pattern. */
export async function comingExpiries(list: PolicyList, policy: Policy): Promise<string> {
  const governed = stateOf(policy.vhost).then(([present, queues]) => governedBy(policy, present[list], queues));
  const lines = expiries(policy, await governed.catch(() => []));
  return lines.map((line) => (line ? ` ${line}` : "")).join("");
}

export async function policyRemovalStake(list: PolicyList, { vhost, name }: Policy): Promise<Stake> {
  const [present, queues] = await stateOf(vhost);
  const own = queuesUnder(list, name, queues);
  return [
    `At present, it applies to ${describeQueues(own)}.`,
    ...successions(name, present[list], own),
    ...overflows(present, { [list]: present[list].filter((each) => each.name !== name) }, queues),
  ];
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
  const [present, queues] = await stateOf();
  const imported = (list: PolicyList, given: readonly Item[]): readonly Policy[] => {
    const added = given.map((each) => ({ priority: 0, "apply-to": "all", ...each }) as Policy);
    const all = withSaved(present[list], added);
    lines.push(...added.flatMap((policy) => expiries(policy, governedBy(policy, all, queues))));
    return all;
  };
  const changed = {
    policies: imported("policies", items.policies),
    "operator-policies": imported("operator-policies", items["operator policies"]),
  };
  lines.push(...overflows(present, changed, queues));
  return [`At present, this would replace up to ${plural(total, "item")}.`, ...lines];
}
