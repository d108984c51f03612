/** What is at stake when a policy is saved or deleted, or when definitions are imported. */
import { get, pathOf, type Queue } from "../../api/api.ts";
import { duration, messages, plural } from "../../words.ts";
import type { Line, Stake } from "../at-stake.ts";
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

/** The queues for which the policy has the highest priority among `others`. @throws SyntaxError */
function governedBy(policy: Policy, others: readonly Policy[], queues: readonly Queue[]): readonly Queue[] {
  const matcher = ({ pattern, "apply-to": target }: Policy): ((queue: Queue) => boolean) => {
    const expression = new RegExp(pattern);
    return ({ name, type }) => (QUEUE_TYPES[target] ?? type) === type && expression.test(name);
  };
  const stronger = others
    .filter(({ name, priority }) => name !== policy.name && priority > policy.priority)
    .map(matcher);
  return queues.filter(matcher(policy)).filter((queue) => !stronger.some((matches) => matches(queue)));
}

/** The losses that come after the gateway has answered, so that its answer cannot count them. */
function expiries({ definition: { expires, "message-ttl": ttl } }: Policy, queues: readonly Queue[]): readonly Line[] {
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
  ];
}

function overflows({ definition }: Policy, queues: readonly Queue[]): readonly Line[] {
  const { "max-length": length, "max-length-bytes": bytes, overflow = "drop-head" } = definition;
  if (overflow !== "drop-head") return [];
  const filled = queues.filter(({ messages_ready: ready }) => ready !== 0);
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

async function queuesOf(list: PolicyList, policy: Policy): Promise<readonly Queue[]> {
  const { vhost } = policy;
  const [others, queues] = await Promise.all([get<readonly Policy[]>(pathOf(list, vhost)), queuesIn(vhost)]);
  return governedBy(policy, others, queues);
}

export async function policyStake(list: PolicyList, policy: Policy): Promise<Stake> {
  const queues = policy.pattern === "" ? [] : await queuesOf(list, policy);
  return [`At present, it would apply to ${describeQueues(queues)}.`, ...lossesBy(policy, queues)];
}

/** The sentences on expiry that follow the result of a save, with a leading space. The gateway judges the pattern. */
export async function comingExpiries(list: PolicyList, policy: Policy): Promise<string> {
  const lines = expiries(policy, await queuesOf(list, policy).catch(() => []));
  return lines.map((line) => (line ? ` ${line}` : "")).join("");
}

export async function policyRemovalStake(list: PolicyList, { vhost, name }: Policy): Promise<Stake> {
  const [all, queues] = await Promise.all([get<readonly Policy[]>(pathOf(list, vhost)), queuesIn(vhost)]);
  const own = queues.filter((queue) => (list === "policies" ? queue.policy : queue.operator_policy) === name);
  const others = all.filter((each) => each.name !== name);
  const successions = others.flatMap((successor) => {
    const taken = governedBy(successor, others, own);
    return [naming(`The policy ${successor.name} would then apply to`, taken), ...lossesBy(successor, taken)];
  });
  return [`At present, it applies to ${describeQueues(own)}.`, ...successions];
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
