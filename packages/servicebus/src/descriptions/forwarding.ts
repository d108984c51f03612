// Checks that forwarded messages arrive somewhere: targets must exist. A circle ends at the hop limit, as a dead
// letter.
import { pathOf, splitSubscription, withoutNamespace } from "./addresses.ts";
import { type EntityDescription, readOptions } from "./description.ts";
import { DescriptionError } from "./description-error.ts";

/** The entities that there are, by their paths in lower case. */
export interface Described {
  get(path: string): EntityDescription | undefined;
  subscriptions(topic: string): Iterable<EntityDescription>;
}

/** Azure's limit on how often a message is forwarded. */
export const MAX_FORWARD_HOPS = 4;
/** All copies of a message are made at once, in memory, and circles through a topic multiply them with each hop. */
const MAX_RETURNING_COPIES = 1_000;

export const SESSIONS_NOT_FORWARDED =
  "Azure allows no ForwardTo together with RequiresSession: turn sessions on in the target instead";

/** Azure accepts the pair on a partitioned queue, which Microsoft's live tests create. */
export function forwardsSessions(description: EntityDescription): boolean {
  const { requiresSession, forwardTo, isPartitioned } = readOptions(description);
  return requiresSession && forwardTo !== undefined && isPartitioned !== true;
}

/** Targets exist, and circles do not multiply a message beyond the limit. @throws DescriptionError */
export function checkForwarding(description: EntityDescription, entities: Described): void {
  const { path } = description;
  const { forwardTo, forwardDeadLettersTo } = readOptions(description);
  for (const target of [forwardTo, forwardDeadLettersTo]) {
    if (target === undefined || (entities.get(target) ?? { kind: "subscription" }).kind !== "subscription") continue;
    const [from, to] = [path, target].map(withoutNamespace);
    throw new DescriptionError(`${from} forwards to ${to}, which is not a queue or topic`);
  }
  if (forwardTo === undefined) return;
  const start = pathOf(splitSubscription(path)?.[0] ?? path);
  let copies = new Map([[start, 1]]);
  for (let hop = 0; hop < MAX_FORWARD_HOPS; hop++) {
    const next = new Map<string, number>();
    for (const [name, count] of copies) {
      const targets = [...targetsOf(name, entities, pathOf(path)), ...(name === start ? [forwardTo] : [])];
      for (const target of targets) next.set(target, (next.get(target) ?? 0) + count);
    }
    copies = next;
    if ((copies.get(start) ?? 0) > MAX_RETURNING_COPIES)
      throw new DescriptionError(
        `${withoutNamespace(path)} would forward more than ${MAX_RETURNING_COPIES} copies of a message in a circle: choose another ForwardTo`,
      );
  }
}

/** The entities that an entity forwards to; for a topic, those that its subscriptions forward to. */
function targetsOf(path: string, entities: Described, except: string): readonly string[] {
  const entity = entities.get(path);
  const sources = entity?.kind === "topic" ? [...entities.subscriptions(path)] : [entity];
  return sources.flatMap((source) =>
    source === undefined || pathOf(source.path) === except ? [] : (readOptions(source).forwardTo ?? []),
  );
}
