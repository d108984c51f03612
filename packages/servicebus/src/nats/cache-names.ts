// The names under which gateways announce that the records of a stream have changed.

import { NAMESPACE_ROOT } from "@amqp/core/nats";

export const SHARED_CACHE = "amqp-sb-changed";

/** `root` is the prefix of the stream's subjects. */
export function cacheOf(bucket: string | undefined, root: string): string {
  const prefix = `${NAMESPACE_ROOT}.`;
  return root.startsWith(prefix) ? `_AMQP.${bucket}.$sb.${root.slice(prefix.length)}` : SHARED_CACHE;
}
