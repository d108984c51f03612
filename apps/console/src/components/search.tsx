/** Searches a queue: the form, and the reading of a page of messages, with progress and a way to stop. */
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { getWithProgress, type Message } from "../api/api.ts";
import { failureOf, REFRESH_EVENT } from "../api/live.ts";
import { SearchField } from "./search-field.tsx";

/** The API's filters that search a queue, with their labels. */
export const SEARCHES = {
  text: "Body contains",
  message_id: "Message id",
  correlation_id: "Correlation id",
  header: "Header",
} as const;

type Kind = keyof typeof SEARCHES;
export type Search = Readonly<Partial<Record<Kind, string>>>;

const KINDS = Object.keys(SEARCHES) as readonly Kind[];

export function SearchForm({ search, submit }: { search: Search; submit: (search: Search) => void }): JSX.Element {
  const active = KINDS.find((each) => search[each] !== undefined);
  const [kind, setKind] = useState(active ?? "text");
  const applied = (active && search[active]) ?? "";
  const [value, setValue] = useState(applied);
  useLayoutEffect(() => setValue(applied), [applied]);
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault();
    submit(value === "" ? {} : { [kind]: value });
  };
  return (
    <form class="search" onSubmit={onSubmit}>
      <select
        aria-label="Search by"
        value={kind}
        onChange={({ currentTarget }) => setKind(currentTarget.value as Kind)}
      >
        {KINDS.map((each) => (
          <option key={each} value={each}>
            {SEARCHES[each]}
          </option>
        ))}
      </select>
      <SearchField
        label="Search for"
        placeholder={kind === "header" ? "name or name=value" : undefined}
        value={value}
        onSearch={setValue}
      />
      <button type="submit">Search</button>
    </form>
  );
}

export interface Reading {
  /** While it runs, and after a stop, the matches so far. */
  readonly found: readonly Message[];
  readonly state: "reading" | "stopped" | "done" | "failed";
  /** The messages read, as of the latest line of progress. */
  readonly scanned: number;
  readonly error?: string;
}

interface Progress {
  readonly scanned: number;
  readonly found: readonly Message[];
}

interface Known extends Reading {
  readonly path?: string;
  /** During a refresh, the page that was shown before it. */
  readonly previous?: readonly Message[];
}

const STARTED: Reading = { found: [], state: "reading", scanned: 0 };

/**
 * Reads a page of `peek`, and again after each action. A refresh keeps the previous rows until it ends, so that open
 * ones stay open.
 */
export function usePeek(path: string): Reading & { readonly stop: () => void } {
  const [known, setKnown] = useState<Known>(STARTED);
  const ending = useRef(new AbortController());
  useEffect(() => {
    const ask = async (): Promise<void> => {
      ending.current.abort();
      ending.current = new AbortController();
      const { signal } = ending.current;
      let found: readonly Message[] = [];
      const show = (reading: Partial<Reading>): void => {
        if (!signal.aborted) setKnown({ ...STARTED, path, ...reading });
      };
      try {
        const onProgress = (line: Progress): void => {
          found = [...found, ...line.found];
          if (signal.aborted) return;
          setKnown((last) => {
            const previous = last.path === path ? (last.previous ?? last.found) : [];
            return { ...STARTED, path, found, scanned: line.scanned, previous };
          });
        };
        show({ found: await getWithProgress<Message, Progress>(path, signal, onProgress), state: "done" });
      } catch (error) {
        if (!signal.aborted) show({ state: "failed", error: failureOf(error) });
      }
    };
    void ask();
    addEventListener(REFRESH_EVENT, ask);
    return () => {
      removeEventListener(REFRESH_EVENT, ask);
      ending.current.abort();
    };
  }, [path]);
  const { previous = [], ...reading }: Known = known.path === path ? known : STARTED;
  const stop = (): void => {
    ending.current.abort();
    setKnown({ ...reading, path, state: "stopped" });
  };
  const kept = previous.filter(({ sequence }) => !reading.found.some((each) => each.sequence === sequence));
  return { ...reading, found: [...reading.found, ...kept], stop };
}
