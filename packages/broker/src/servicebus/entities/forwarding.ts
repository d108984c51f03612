// Checks that forwarded messages arrive somewhere: targets must exist and form no cycle.
import { pathOf, splitSubscription, withoutNamespace } from "./addresses.ts";
import { type EntityDescription, readOptions } from "./description.ts";
import { DescriptionError } from "./description-error.ts";

/** The entities that there are, by their paths in lower case. */
export interface Described {
  get(path: string): EntityDescription | undefined;
  subscriptions(topic: string): Iterable<EntityDescription>;
}

/** Targets exist, and no way leads back. @throws DescriptionError */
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
  const passed = new Set<string>();
  const follow = (name: string, way: readonly string[]): void => {
    if (name === start) {
      const circle = [start, ...way, start].map(withoutNamespace).join(", ");
      throw new DescriptionError(`messages of ${withoutNamespace(path)} would be forwarded in a circle: ${circle}`);
    }
    if (passed.has(name)) return;
    passed.add(name);
    for (const next of targetsOf(name, entities)) follow(next, [...way, name]);
  };
  follow(forwardTo, []);
}

/** The entities that an entity forwards to; for a topic, those that its subscriptions forward to. */
function targetsOf(path: string, entities: Described): readonly string[] {
  const entity = entities.get(path);
  const sources = entity?.kind === "topic" ? [...entities.subscriptions(path)] : [entity];
  return sources.flatMap((source) => (source === undefined ? [] : (readOptions(source).forwardTo ?? [])));
}
