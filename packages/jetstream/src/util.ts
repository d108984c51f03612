/** `@amqp/jetstream/util`: helpers that the broker and the gateway share with this package. Any release may change them. */

export { backgroundFailures, type RetriedTask, reportRefusedPurge, TaskStatus, untilDone } from "./util/background.ts";
export { Deadline } from "./util/deadline.ts";
export { diskSpace } from "./util/disk-space.ts";
export { Fifo } from "./util/fifo.ts";
export { fittedName, isHashedName } from "./util/fitted-name.ts";
export { free, isFreeable, MIN_FREED_BYTES, markFreeable } from "./util/free.ts";
export { Lifetime } from "./util/lifetime.ts";
export { forEachConcurrently, Limiter } from "./util/limit.ts";
export { memoryLimit } from "./util/memory-limit.ts";
export { natsNow, toNatsTime } from "./util/nats-time.ts";
export { type Backoff, backoffMs, retry } from "./util/retry.ts";
export { UsualDuration } from "./util/usual-duration.ts";
export { atMost, atMostUntil, nextTurn, settledOr, sleep, within } from "./util/wait.ts";
export { isLiteralSubject, purgedBy } from "./util/wildcards.ts";
