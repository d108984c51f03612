/** Reads the whole bucket for a new manifest, and finds the entries that the manifest makes unnecessary. */

import type { StreamInfo } from "@amqp/jetstream";
import { isLiteralSubject } from "@amqp/jetstream/util";
import { BucketSilent } from "../bucket.ts";
import { isGone } from "./api.ts";
import type { Manifest } from "./manifest.ts";
import { BucketWatch, type Watched } from "./watch.ts";

export interface Inventory {
  readonly upTo: number;
  /** The revisions of the entries that have a value. */
  readonly live: readonly number[];
  /** Markers without a time to live, and deleted values that have returned. */
  readonly obsolete: readonly { readonly key: string; readonly revision: number }[];
}

export async function takeInventory(
  bucket: Watched,
  previous: Manifest,
  info: () => Promise<StreamInfo>,
): Promise<Inventory> {
  const entries = new Map<string, { key: string; revision: number; isLive: boolean; expires: boolean }>();
  const accepts: Watched["accepts"] = (key, revision, { headers }) => {
    const isMarker = isGone(headers);
    const expires = isMarker && headers?.has("Nats-TTL") === true;
    if (revision > (entries.get(key)?.revision ?? 0))
      entries.set(key, { key, revision, isLive: !isMarker && !previous.hides(revision), expires });
    return false;
  };
  const watch = await new BucketWatch({ ...bucket, accepts }, { entry: () => {}, lost: () => {} }).start();
  try {
    const { last_seq: upTo, messages } = (await info()).state;
    await watch.caughtUp(upTo);
    // The watch may run on a server with a damaged copy. A record that it lacks would be hidden for good.
    if (entries.size < messages)
      throw new BucketSilent(`a server listed ${entries.size} of the bucket's ${messages} keys`);
    const covered = [...entries.values()].filter(({ revision }) => revision <= upTo);
    return {
      upTo,
      live: covered.filter(({ isLive }) => isLive).map(({ revision }) => revision),
      obsolete: covered.filter(({ key, isLive, expires }) => !isLive && !expires && isLiteralSubject(key)),
    };
  } finally {
    await watch.stop();
  }
}
