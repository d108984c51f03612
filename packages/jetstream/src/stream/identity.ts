/**
 * A stream's time of creation is its identity: a new stream of the same name starts at sequence 1 again. After a
 * restore into a cluster, each server has its own time, so a restore records one in the metadata, which all share.
 */
import type { StreamInfo } from "../api/answers.ts";

/** The key of the metadata that has the time of the stream's restore. */
export const RESTORED_AT = "amqp-restored";

/** Returns the description with the time of creation that all replicas share. */
export function withSharedCreation(info: StreamInfo): StreamInfo {
  const created = info.config.metadata?.[RESTORED_AT];
  return created === undefined ? info : { ...info, created };
}
