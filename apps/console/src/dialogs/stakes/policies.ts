/**
 * What is at stake when a policy is saved or deleted, or when definitions are imported. The gateway's preview says how
 * each queue's settings would change, and this file only puts that into words.
 */
import { get, type ImportPreview, type PolicyEffect, type PolicyPreview, pathOf, send } from "../../api/api.ts";
import { duration, messages, plural } from "../../words.ts";
import type { Line, Stake } from "../at-stake.ts";
import { describeCount, heldIn, naming } from "./shared.ts";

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

type Effects = readonly PolicyEffect[];
type Limit = "expires" | "message_ttl" | "max_age" | "max_length" | "max_bytes";

/** The field that names a queue's policy of that kind. */
const FIELDS = { policies: "policy", "operator-policies": "operator_policy" } as const;

/** Without `saved`, it previews the deletion. */
function preview(list: PolicyList, { vhost, name }: Policy, saved?: Policy): Promise<PolicyPreview> {
  const query = saved === undefined ? "" : `?${new URLSearchParams({ policy: JSON.stringify(saved) })}`;
  return get(`${pathOf(list, vhost, name, "preview")}${query}`);
}

function lowered(queues: Effects, limit: Limit): Effects {
  return queues.filter(({ before, after }) => (after[limit] ?? Infinity) < (before[limit] ?? Infinity));
}

/** One sentence for each new time among the queues for which it becomes shorter. */
function byTime(queues: Effects, limit: Limit, describe: (time: string, own: Effects) => string): readonly Line[] {
  const all = lowered(queues, limit);
  return [...new Set(all.map(({ after }) => after[limit] ?? 0))].map((time) => {
    const own = all.filter(({ after }) => after[limit] === time);
    return naming(describe(duration(time), own), own);
  });
}

/** The losses of stored messages that come after the gateway has answered, so that its answer cannot count them. */
function expiries(queues: Effects): readonly Line[] {
  const filled = queues.filter((queue) => heldIn([queue]) !== 0);
  return [
    ...byTime(
      filled.filter(({ consumers }) => consumers === 0),
      "expires",
      (time, own) => `After ${time} without use, ${describeCount(heldIn(own))} will be deleted with these queues`,
    ),
    ...byTime(filled, "max_age", (time) => `Messages older than ${time} will be deleted from`),
  ];
}

function losses(queues: Effects): readonly Line[] {
  const filled = queues.filter((queue) => queue.messages_ready !== 0);
  const excessOf = ({ messages_ready: ready, after }: PolicyEffect): number => (ready ?? 0) - (after.max_length ?? 0);
  const shortened = lowered(filled, "max_length");
  const long = shortened.filter((queue) => excessOf(queue) > 0);
  const excess = long.reduce((sum, queue) => sum + excessOf(queue), 0);
  return [
    ...expiries(queues),
    // A stored message keeps the time to live under which it arrived.
    ...byTime(queues, "message_ttl", (time) => `Messages that arrive from now on will expire after ${time} in`),
    naming(`The length limit would drop or dead-letter up to ${messages(excess)} of`, long),
    naming(
      "The length limit can drop or dead-letter messages of these queues, which cannot be counted now",
      shortened.filter((queue) => queue.messages_ready === null),
    ),
    naming("The limit on bytes can drop or dead-letter messages of", lowered(filled, "max_bytes")),
    naming(
      "These queues would lose their dead-letter exchange, and drop their dead letters",
      queues.filter(({ before, after }) => before.dead_letters && !after.dead_letters),
    ),
  ];
}

/** Names the policies that take over the queues which the policy of that name releases. */
function successions(list: PolicyList, name: string, queues: Effects): readonly Line[] {
  const successorOf = ({ after }: PolicyEffect): string => after[FIELDS[list]] ?? name;
  const taken = queues.filter((queue) => successorOf(queue) !== name);
  return [...new Set(taken.map(successorOf))].map((successor) =>
    naming(
      `The policy ${successor} would then apply to`,
      taken.filter((queue) => successorOf(queue) === successor),
    ),
  );
}

const describeQueues = (queues: Effects): string =>
  `${plural(queues.length, "queue")} with ${describeCount(heldIn(queues))}`;

/** Names the exchanges whose alternate exchange would change. */
function alternates(exchanges: PolicyPreview["exchanges"]): readonly Line[] {
  const changed = exchanges.filter(({ before, after }) => before.alternate !== after.alternate);
  return [...new Set(changed.map(({ after }) => after.alternate))].map((alternate) =>
    naming(
      alternate === undefined
        ? "These exchanges would lose their alternate exchange"
        : `The alternate exchange would become ${alternate} for`,
      changed.filter(({ after }) => after.alternate === alternate),
    ),
  );
}

const ONLY_EXCHANGES = "It applies only to exchanges.";

export async function policyStake(list: PolicyList, typed: Policy): Promise<Stake> {
  if (typed.pattern === "" || Object.keys(typed.definition).length === 0)
    return ["Enter a pattern and a definition to see their effect."];
  const policy = { ...typed, name: typed.name || "(unnamed)" };
  const { queues, exchanges } = await preview(list, policy, policy);
  const governed = queues.filter(({ after }) => after[FIELDS[list]] === policy.name);
  return [
    policy["apply-to"] === "exchanges" ? ONLY_EXCHANGES : `At present, it would apply to ${describeQueues(governed)}.`,
    naming(
      "It would apply to these exchanges",
      exchanges.filter(({ after }) => after.policy === policy.name),
    ),
    ...alternates(exchanges),
    ...successions(list, policy.name, queues),
    ...losses(queues),
  ];
}

/** The sentences on expiry that follow the result of a save, with a leading space. The save reports a refusal. */
export async function comingExpiries(list: PolicyList, policy: Policy): Promise<string> {
  const lines = expiries((await preview(list, policy, policy).catch(() => undefined))?.queues ?? []);
  return lines.map((line) => ` ${line}`).join("");
}

export async function policyRemovalStake(list: PolicyList, policy: Policy): Promise<Stake> {
  const { queues, exchanges } = await preview(list, policy);
  return [
    policy["apply-to"] === "exchanges" ? ONLY_EXCHANGES : `At present, it applies to ${describeQueues(queues)}.`,
    naming("It applies to these exchanges", exchanges),
    ...alternates(exchanges),
    ...successions(list, policy.name, queues),
    ...losses(queues),
  ];
}

export async function importStake(file: Blob): Promise<Stake> {
  if (file.size === 0) return ["Choose a file to see what it would replace."];
  const { replaced, queues, exchanges } = (await (
    await send("POST", "definitions-preview", file)
  ).json()) as ImportPreview;
  return [
    `At present, this would replace ${plural(replaced.length, "item")}.`,
    naming(
      "The file differs in",
      replaced.map((name) => ({ name })),
    ),
    ...alternates(exchanges),
    ...losses(queues),
  ];
}
