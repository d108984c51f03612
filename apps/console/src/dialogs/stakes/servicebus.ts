/** What is at stake when a Service Bus entity or one of its rules is changed or deleted. */
import { type Entity, type EntityDetails, get, pathOf } from "../../api/api.ts";
import { messages, plural } from "../../words.ts";
import type { Stake } from "../at-stake.ts";
import { naming, wouldDelete } from "./shared.ts";

/** A topic itself has only scheduled messages. */
export function storedIn({
  kind,
  active,
  scheduled,
  dead_letters: dead,
  transfer_dead_letters: stuck,
}: Entity): number {
  return scheduled + (kind === "topic" ? 0 : active + dead + stuck);
}

const read = (name: string): Promise<EntityDetails> => get(pathOf("servicebus", name));

function totalOf(entity: EntityDetails): number {
  return entity.subscriptions.reduce((sum, each) => sum + storedIn(each), storedIn(entity));
}

export async function entityStake(name: string): Promise<Stake> {
  const [entity, all] = await Promise.all([read(name), get<readonly Entity[]>("servicebus?columns=name,properties")]);
  // A target may be written as a URL, and in any case.
  const isTarget = (text = ""): boolean =>
    text
      .replace(/^\w+:\/\/[^/]*|\/+$/g, "")
      .replace(/^\/+/, "")
      .toLowerCase() === name.toLowerCase();
  const sources = all.filter(
    ({ name: other, properties }) =>
      !other.includes(":") && (isTarget(properties.ForwardTo) || isTarget(properties.ForwardDeadLetteredMessagesTo)),
  );
  const receivers = [entity, ...entity.subscriptions].reduce((sum, each) => sum + (each.receivers ?? 0), 0);
  return [
    wouldDelete(totalOf(entity)),
    naming("It would delete these subscriptions", entity.subscriptions),
    receivers > 0 && `It would detach ${plural(receivers, "receiver")}.`,
    naming("These entities forward into it, and would keep those messages as dead letters", sources),
  ];
}

/** `edited` has the changed properties. */
export async function entityEditStake(name: string, edited: Readonly<Record<string, unknown>>): Promise<Stake> {
  const entity = await read(name);
  const { ForwardTo: target, ForwardDeadLetteredMessagesTo: deadTarget } = edited;
  return [
    `At present, it holds ${messages(totalOf(entity))}.`,
    Boolean(target) && `Saving would forward up to ${messages(entity.active)} to ${target}.`,
    Boolean(deadTarget) && `Saving would forward ${plural(entity.dead_letters, "dead letter")} to ${deadTarget}.`,
    "DefaultMessageTimeToLive" in edited && "A shorter time to live can also expire the stored messages.",
    "AutoDeleteOnIdle" in edited && "An entity that is idle for that long is deleted with its messages.",
  ];
}

export async function ruleStake(subscription: string, rule: string, isDeletion: boolean): Promise<Stake> {
  const others = (await read(subscription)).rules.filter(({ name }) => name !== rule).length;
  return [
    `The subscription has ${plural(others, "other rule")}. Its stored messages stay.`,
    isDeletion && others === 0 && "Without a rule, it would receive no more messages.",
  ];
}
