/** Asks the management API again and again, as long as the page is seen. */
import { useEffect, useState } from "preact/hooks";
import { get, NotLoggedIn } from "./api.ts";

export interface Live<T> {
  /** The latest answer; that of another path is forgotten, but of another query it is kept until the new one is there. */
  readonly data: T | undefined;
  /** It is the answer to this very query. */
  readonly isCurrent: boolean;
  /** Why there is no newer one. */
  readonly error: string | undefined;
}

/** Called when the login is not accepted any more. */
let leave: () => void = () => undefined;

export function onLeave(callback: () => void): void {
  leave = callback;
}

const REFRESH = "refresh";

/** Makes every view ask again, as after an action. */
export function refresh(): void {
  dispatchEvent(new Event(REFRESH));
}

interface Known<T> {
  readonly path?: string;
  readonly data?: T;
  readonly error?: string;
}

const stem = (path = ""): string => path.replace(/\?.*/s, "");

/** `every` milliseconds after each answer; once if it is 0. An undefined path asks for nothing. */
export function useLive<T>(path: string | undefined, every: number): Live<T> {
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
        if (error instanceof NotLoggedIn) return leave();
        const text = error instanceof Error ? error.message : String(error);
        setKnown((last) => ({ ...(stem(last.path) === stem(path) ? last : {}), path, error: text }));
      }
      if (every > 0 && !document.hidden && !signal.aborted) timer = setTimeout(() => void ask(), every);
    };
    const wake = (): void => {
      if (!document.hidden && every > 0) void ask();
    };
    void ask();
    document.addEventListener("visibilitychange", wake);
    addEventListener(REFRESH, ask);
    return () => {
      removeEventListener(REFRESH, ask);
      ending.abort();
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", wake);
    };
  }, [path, every]);
  const isKept = path !== undefined && stem(known.path) === stem(path);
  const isCurrent = known.path === path;
  return { data: isKept ? known.data : undefined, error: isCurrent ? known.error : undefined, isCurrent };
}
