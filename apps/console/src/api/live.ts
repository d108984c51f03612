/** Polls the management API while the page is visible. */
import { useEffect, useState } from "preact/hooks";
import { get, NotFound, Unavailable } from "./api.ts";

export interface Live<T> {
  /**
   * The latest response. It is cleared when the path changes, but kept until the next one arrives when only the query
   * changes.
   */
  readonly data: T | undefined;
  /** The data belongs to the current query. */
  readonly isCurrent: boolean;
  /** Why the latest request failed. */
  readonly error: string | undefined;
  /** The object does not exist, so there is no data. */
  readonly isGone: boolean;
}

/** The text of a failed request. */
export function failureOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** A path that is requested only once is retried while the gateway or NATS is unavailable. */
const RETRY_DELAY_MS = 5_000;

export const REFRESH_EVENT = "refresh";

/** Makes every view reload, as after an action. */
export function refresh(): void {
  dispatchEvent(new Event(REFRESH_EVENT));
}

interface Known<T> {
  readonly path?: string;
  readonly data?: T;
  readonly error?: string;
  readonly isGone?: boolean;
}

const stem = (path = ""): string => path.replace(/\?.*/s, "");

/**
 * Polls `intervalMs` milliseconds after each response, or requests once if it is 0. An undefined path makes no request.
 */
export function useLive<T>(path: string | undefined, intervalMs: number): Live<T> {
  const [known, setKnown] = useState<Known<T>>({});
  useEffect(() => {
    if (path === undefined) return;
    let ending = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const ask = async (): Promise<void> => {
      clearTimeout(timer);
      // An earlier answer must not replace a later one.
      ending.abort();
      ending = new AbortController();
      const { signal } = ending;
      try {
        const data = await get<T>(path, signal);
        if (!signal.aborted) setKnown({ path, data });
      } catch (error) {
        if (signal.aborted) return;
        const text = failureOf(error);
        const isGone = error instanceof NotFound;
        setKnown((last) => ({ ...(stem(last.path) === stem(path) && !isGone ? last : {}), path, error: text, isGone }));
        if (intervalMs === 0 && error instanceof Unavailable) timer = setTimeout(() => void ask(), RETRY_DELAY_MS);
      }
      if (intervalMs > 0 && !document.hidden && !signal.aborted) timer = setTimeout(() => void ask(), intervalMs);
    };
    const wake = (): void => {
      if (!document.hidden && intervalMs > 0) void ask();
    };
    void ask();
    document.addEventListener("visibilitychange", wake);
    addEventListener(REFRESH_EVENT, ask);
    return () => {
      removeEventListener(REFRESH_EVENT, ask);
      ending.abort();
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", wake);
    };
  }, [path, intervalMs]);
  const isKept = path !== undefined && stem(known.path) === stem(path);
  const isCurrent = known.path === path;
  return {
    data: isKept ? known.data : undefined,
    error: isCurrent ? known.error : undefined,
    isCurrent,
    isGone: isCurrent && known.isGone === true,
  };
}
