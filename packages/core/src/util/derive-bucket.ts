import type { Bucket } from "@amqp/topology";

/** The bucket with some of its methods replaced. */
export function deriveBucket(bucket: Bucket, methods: Partial<Bucket>): Bucket {
  return {
    within: (prefix) => bucket.within(prefix),
    create: (...write) => bucket.create(...write),
    update: (...write) => bucket.update(...write),
    remove: (...write) => bucket.remove(...write),
    ...(bucket.expire && { expire: bucket.expire.bind(bucket) }),
    ...(bucket.sweep && { sweep: bucket.sweep.bind(bucket) }),
    refresh: (...write) => bucket.refresh(...write),
    read: (key) => bucket.read(key),
    lastRevision: () => bucket.lastRevision(),
    watch: (listener) => bucket.watch(listener),
    ...methods,
  };
}
