/** `@amqp/util`: general helpers that the other packages share. Any release may change these exports. */

export { default as Fifo } from "denque";
export {
  ASSERTION_FAILED,
  CLIENT_COUNTS,
  Count,
  type CountName,
  failedAssertion,
  openCounts,
  resetCounts,
  takeFailedAssertions,
  watchCounts,
} from "./books.ts";
export { BootError } from "./boot-error.ts";
export { Cache, CacheShare, cachedBytes, MAX_CACHE_BYTES } from "./cache.ts";
export { isWithinDepth } from "./chain-depth.ts";
export { Deadline } from "./deadline.ts";
export { diskSpace } from "./disk-space.ts";
export { codeOf } from "./error-code.ts";

export { isAddress, isLoopback } from "./hosts.ts";
export { isLocal } from "./is-local.ts";
export { KeyedMutex } from "./keyed-mutex.ts";
export { Lifetime } from "./lifetime.ts";
export { forEachConcurrently, Limiter } from "./limit.ts";
export { makeFolder } from "./make-folder.ts";
export { memoryLimit } from "./memory-limit.ts";
export { reworded, rewordRemedies } from "./remedies.ts";
export { type Backoff, backoffMs, type RetryOptions, retry } from "./retry.ts";
export { size } from "./size.ts";
export { OBJECT_COST, Slices } from "./slices.ts";
export { UsualDuration } from "./usual-duration.ts";
export { compareVersions, parseVersion } from "./version.ts";
export { atMost, atMostUntil, nextTurn, settledOr, sleep, within } from "./wait.ts";
export { writeOnce } from "./write-once.ts";
