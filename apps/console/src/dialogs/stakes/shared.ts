/** The lists and sentences that the stakes of several kinds of object have in common. */
import { get, pathOf, type Queue } from "../../api/api.ts";
import { find, getVisible } from "../../api/changes.ts";
import { listOf, messages } from "../../words.ts";
import type { Line } from "../at-stake.ts";

const DECLARED = [
  "vhost",
  "name",
  "type",
  "auto_delete",
  "arguments",
  "effective_policy_definition",
  "owner_pid_details",
] as const;
const COUNTED = ["messages_ready", "messages_unacknowledged"] as const;

export type DeclaredQueue = Pick<Queue, (typeof DECLARED)[number]>;
type Counts = Pick<Queue, (typeof COUNTED)[number]>;
export type CountedQueue = Counts & Pick<Queue, "vhost" | "name" | "consumers">;

/** More queues than this are counted faster as a list. */
const MAX_SINGLY_COUNTED_QUEUES = 10;

function list<Item>(vhost: string | undefined, columns: readonly string[]): Promise<readonly Item[]> {
  return get(`${vhost === undefined ? "queues" : pathOf("queues", vhost)}?columns=${columns.join()}`);
}

/** The queues of one virtual host, or of all. The gateway answers at once, because it need not count them. */
export function queuesIn(vhost?: string): Promise<readonly DeclaredQueue[]> {
  return list(vhost, DECLARED);
}

/** The counts of these queues of one virtual host, or of all. */
export async function countsOf(queues: readonly DeclaredQueue[], vhost?: string): Promise<readonly CountedQueue[]> {
  const pathTo = (queue: Pick<Queue, "vhost" | "name">): string => pathOf("queues", queue.vhost, queue.name);
  if (queues.length <= MAX_SINGLY_COUNTED_QUEUES)
    return (await Promise.all(queues.map((queue) => find<CountedQueue>(pathTo(queue))))).flatMap((each) => each ?? []);
  const wanted = new Set(queues.map(pathTo));
  const all = await list<CountedQueue>(vhost, ["vhost", "name", "consumers", ...COUNTED]);
  return all.filter((queue) => wanted.has(pathTo(queue)));
}

export function settingOf(
  { arguments: args, effective_policy_definition: policy }: DeclaredQueue,
  key: string,
): unknown {
  return args[`x-${key}`] ?? policy[key];
}

/** Null if a queue could not be counted. */
export function heldIn(queues: readonly Counts[]): number | null {
  if (queues.some(({ messages_ready: ready }) => ready === null)) return null;
  return queues.reduce((sum, queue) => sum + (queue.messages_ready ?? 0) + queue.messages_unacknowledged, 0);
}

export function describeCount(total: number | null): string {
  return total === null ? "an unknown number of messages" : messages(total);
}

/** For an action that takes whatever the object holds when the gateway performs it. */
export function wouldDelete(total: number | null, isComplete: boolean = true): string {
  const counted = `${isComplete || total === null ? "" : "at least "}${describeCount(total)}`;
  return `At present, this would delete ${counted}. Messages that arrive after this count are deleted too.`;
}

/** A sentence that ends with the names of the objects, if there are any. */
export function naming(start: string, objects: readonly { readonly name: string }[]): Line {
  return objects.length > 0 && `${start}: ${listOf(objects.map(({ name }) => name))}.`;
}

type ShovelEnds = Partial<Record<`${"src" | "dest"}_${"uri" | "queue" | "exchange"}`, string>>;
type LocalEnd = Readonly<Record<"user" | "queue" | "exchange", string | undefined>> & { readonly vhost: string };

/** The login and the virtual host of a shovel's URI. Undefined if it has a host, and so names another broker. */
export function parseLocalUri(uri: unknown): Pick<LocalEnd, "user" | "vhost"> | undefined {
  const [isLocal, user, vhost] = /^amqps?:\/\/(?:([^:@/]*)[^@/]*@)?(?:\/([^?]*))?(?:\?.*)?$/.exec(String(uri)) ?? [];
  return isLocal ? { user: user && decodeURIComponent(user), vhost: decodeURIComponent(vhost || "%2F") } : undefined;
}

/** The shovels that have such an end on this broker. */
export async function shovelsWith(matches: (end: LocalEnd) => boolean): Promise<readonly { readonly name: string }[]> {
  const shovels = await getVisible<ShovelEnds & { readonly name: string }>("shovels");
  return shovels.filter((shovel) =>
    (["src", "dest"] as const).some((end) => {
      const local = parseLocalUri(shovel[`${end}_uri`]);
      return local && matches({ ...local, queue: shovel[`${end}_queue`], exchange: shovel[`${end}_exchange`] });
    }),
  );
}
