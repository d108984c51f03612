/**
 * Waiting for what usually takes milliseconds, and goes on without anybody waiting while JetStream is away.
 */
import { setTimeout as sleep } from "node:timers/promises";

/** Resolves when the work has ended, in whatever way, or after that many milliseconds. */
export async function atMost(milliseconds: number, work: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, milliseconds).unref();
  });
  await Promise.race([work.catch(() => undefined), late]);
  clearTimeout(timer);
}

/** Resolves when that is so, or after that many milliseconds. */
export async function atMostUntil(milliseconds: number, isSo: () => boolean): Promise<void> {
  const end = performance.now() + milliseconds;
  while (!isSo() && performance.now() < end) await sleep(LOOK);
}

/** Between two looks, milliseconds. */
const LOOK = 10;
