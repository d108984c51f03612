/** Bounded concurrency for long lists of requests. */

/** Starts `work` for the items in their order, at most `limit` at a time. Rejects with the first failure; the other items go on. */
export async function forEachConcurrently<T>(
  items: Iterable<T>,
  limit: number,
  work: (item: T) => Promise<unknown>,
): Promise<void> {
  const left = [...items].values();
  const worker = async (): Promise<void> => {
    for (const item of left) await work(item);
  };
  await Promise.all(Array.from({ length: limit }, worker));
}
