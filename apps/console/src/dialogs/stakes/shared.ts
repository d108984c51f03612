/** The lists and sentences that the stakes of several kinds of object have in common. */
import { get, pathOf, type Queue } from "../../api/api.ts";
import { getVisible } from "../../api/changes.ts";
import { listOf, messages } from "../../words.ts";
import type { Line } from "../at-stake.ts";

const QUEUE_FIELDS =
  "vhost,name,type,consumers,messages_ready,messages_unacknowledged,arguments,policy,operator_policy,effective_policy_definition,owner_pid_details";

/** The queues of one virtual host, or of all. */
export function queuesIn(vhost?: string): Promise<readonly Queue[]> {
  return get(`${vhost === undefined ? "queues" : pathOf("queues", vhost)}?columns=${QUEUE_FIELDS}`);
}

/** Null if a queue could not be counted. */
export function heldIn(queues: readonly Queue[]): number | null {
  if (queues.some(({ messages_ready: ready }) => ready === null)) return null;
  return queues.reduce((sum, queue) => sum + (queue.messages_ready ?? 0) + queue.messages_unacknowledged, 0);
}

export function describeCount(total: number | null): string {
  return total === null ? "an unknown number of messages" : messages(total);
}

export function wouldDelete(total: number | null, isComplete: boolean = true): string {
  return `At present, this would delete ${isComplete || total === null ? "" : "at least "}${describeCount(total)}.`;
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
