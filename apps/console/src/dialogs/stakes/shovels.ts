/** What is at stake when a shovel is saved, restarted or deleted. */
import { get, pathOf, type Queue } from "../../api/api.ts";
import { find } from "../../api/changes.ts";
import { messages } from "../../words.ts";
import type { Line, Stake } from "../at-stake.ts";
import { afterQueues } from "./routes.ts";
import { describeCount, parseLocalUri } from "./shared.ts";

type Value = Readonly<Record<string, unknown>>;

interface ShovelState {
  readonly pending?: number;
  /** Present while the shovel's own queue has messages. */
  readonly own_queue?: { readonly queue: string; readonly messages: number };
}

const localSourceOf = (value: Value): string | undefined => parseLocalUri([value["src-uri"]].flat()[0])?.vhost;

/** The source's virtual host here, or else its URI without the login and the options. */
const brokerOf = (value: Value): string =>
  localSourceOf(value) ?? String(value["src-uri"]).replace(/(?<=\/\/)[^/]*@|\?.*/g, "");

/** Says how many messages a shovel would take from its source queue. */
export async function sourceLine(value: Value): Promise<string | undefined> {
  return describeSource(value, await findSource(value));
}

async function findSource(value: Value): Promise<Queue | undefined> {
  const [vhost, name] = [localSourceOf(value), value["src-queue"]];
  return vhost !== undefined && name ? await find<Queue>(pathOf("queues", vhost, String(name))) : undefined;
}

function describeSource(value: Value, queue: Queue | undefined): string | undefined {
  if (localSourceOf(value) === undefined && value["src-uri"] && value["src-queue"])
    return `The source queue ${value["src-queue"]} is on another broker, so its messages are not counted.`;
  return queue && `The source queue ${queue.name} has ${describeCount(queue.messages_ready)} ready.`;
}

/** `next` is the shovel's definition after the action, and undefined for a deletion. */
export async function shovelStake(vhost: string, name: string, value: Value, next: Value | undefined): Promise<Stake> {
  const { pending, own_queue: own } = await get<ShovelState>(pathOf("shovels", "vhost", vhost, name));
  const keepsQueue =
    next !== undefined && next["src-queue"] === undefined && localSourceOf(next) === localSourceOf(value);
  const leavesQueue = next?.["src-queue"] !== value["src-queue"] || brokerOf(next ?? {}) !== brokerOf(value);
  const backlog = (): Line =>
    own &&
    (keepsQueue
      ? `Its queue ${own.queue} keeps ${messages(own.messages)} for it.`
      : `${messages(own.messages)} would stay behind in its queue ${own.queue}.`);
  const source = await findSource(value);
  const former = describeSource(value, source);
  const fate = source?.auto_delete
    ? " It is an auto-delete queue: unless it has another consumer, it is deleted with its messages when the shovel stops or restarts."
    : leavesQueue
      ? " They would stay there."
      : "";
  return [
    `At present, it has ${describeCount(pending ?? null)} pending.`,
    backlog(),
    former && former + fate,
    ...(source?.auto_delete ? await afterQueues([source]) : []),
    next !== undefined && leavesQueue && (await sourceLine(next)),
  ];
}
