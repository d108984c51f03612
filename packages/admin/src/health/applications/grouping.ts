/** Groups a list whose length clients choose, and lets other work run in between. */
import { OBJECT_COST, Slices } from "@amqp/util";

/** Groups like `Map.groupBy`, but lets other work run in between. */
export async function groupInSlices<Item, Key>(
  items: Iterable<Item>,
  keyOf: (item: Item) => Key,
): Promise<ReadonlyMap<Key, readonly Item[]>> {
  const groups = new Map<Key, Item[]>();
  await new Slices().forEach(items, (item) => void groups.getOrInsert(keyOf(item), []).push(item), OBJECT_COST);
  return groups;
}
