/**
 * Browses and searches the messages of a queue or Service Bus entity in pages, with its dead letters grouped by reason
 * and origin.
 */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { DeadLetterGroup as Group, DeadLetterGroups as Groups, Message } from "../api/api.ts";
import { useCapabilities } from "../api/capabilities.ts";
import { REFRESH_EVENT, refresh, useLive } from "../api/live.ts";
import { type Search, SearchForm, usePeek } from "../components/search.tsx";
import { actionsColumn, type Column, Table, Trouble } from "../components/table.tsx";
import { MoveActions, type Source } from "../dialogs/move.tsx";
import { change, type Route } from "../route.ts";
import { count, dateTime, messages, plain } from "../words.ts";
import { MessageDetails, PREVIEW_BYTES, textOf } from "./message.tsx";

const PAGE_SIZE = 20;
const SUMMARY_CHARS = 200;
/** The filters in the page's address. Each value starts with `=`, because a reason or a session id can be empty. */
const FILTERS = ["reason", "origin", "state", "session", "message_id", "correlation_id", "header", "text"] as const;

const EMPTY_LIST = {
  reading: "Reading…",
  stopped: "None so far.",
  failed: "The messages could not be loaded.",
} as const;

type Filter = Readonly<Partial<Record<(typeof FILTERS)[number], string>>>;

export function showOnly(route: Route, filter: Filter, more: Readonly<Record<string, string>> = {}): void {
  const words = FILTERS.map((name) => [name, filter[name] === undefined ? "" : `=${filter[name]}`]);
  change(route, { ...Object.fromEntries(words), offset: "", ...more });
}

export function filterOf({ query }: Route): Filter {
  return Object.fromEntries(FILTERS.flatMap((name) => (query.has(name) ? [[name, query.get(name)?.slice(1)]] : [])));
}

export function Messages({ route, source }: { readonly route: Route; readonly source: Source }): JSX.Element {
  const filter = filterOf(route);
  const offset = Number(route.query.get("offset") ?? 0);
  // One more than a page tells whether there is a next one.
  const asked = new URLSearchParams({
    ...filter,
    count: `${PAGE_SIZE + 1}`,
    offset: `${offset}`,
    decode: "true",
    truncate: `${PREVIEW_BYTES}`,
  });
  const { found, state, scanned, error, stop } = usePeek(`${source.path}/peek?${asked}`);
  const [picked, setPicked] = useState<ReadonlySet<number>>(new Set());
  const isReadOnly = useCapabilities().read_only || source.isFixed;
  const page = found.slice(0, PAGE_SIZE);
  // The ticks stay from page to page, until a search, a refresh or an action may have changed the list.
  useEffect(() => {
    const clear = (): void => setPicked(new Set());
    addEventListener(REFRESH_EVENT, clear);
    return () => {
      removeEventListener(REFRESH_EVENT, clear);
      clear();
    };
  }, [JSON.stringify(filter)]);
  const isFiltered = Object.keys(filter).length > 0;
  useEffect(() => {
    if (state === "done" && page.length === 0 && offset === 0 && !isFiltered) refresh();
  }, [source.listed]);
  const hasDeaths = page.some(({ death }) => death !== undefined);
  // The groups stay while a search has found nothing yet.
  const hadDeaths = useRef(false);
  if (hasDeaths || (state === "done" && !isFiltered)) hadDeaths.current = hasDeaths;
  const back = hasDeaths ? "the queues that dead-lettered them" : undefined;
  const filterText = Object.entries(filter).map(([name, value]) => `${name.replace("_", " ")} “${value}”`);
  const all = filterText.length === 0 ? "all messages" : `all messages with ${filterText.join(" and ")}`;
  // The API ends a page of large messages early.
  const hasNext = found.length > PAGE_SIZE || page.reduce((sum, each) => sum + each.payload_bytes, 0) >= 2 ** 25;
  const turn = (to: number): void => change(route, { offset: to <= 0 ? "" : `${to}` });
  const search = (terms: Search): void => {
    const { message_id: _id, correlation_id: _correlation, header: _header, text: _text, ...others } = filter;
    const next = { ...others, ...terms };
    // The address does not change for the same search.
    if (offset === 0 && JSON.stringify(next) === JSON.stringify(filter)) refresh();
    else showOnly(route, next);
  };
  const toggle = (sequence: number): void =>
    setPicked(new Set(picked.has(sequence) ? [...picked].filter((each) => each !== sequence) : [...picked, sequence]));
  return (
    <>
      {!source.isFixed && <Looping source={source} />}
      {hadDeaths.current && <DeadLetters route={route} source={source} />}
      <section>
        <h2>Messages</h2>
        <div class="tools">
          <SearchForm search={filter} submit={search} />
          {state === "reading" && filterText.length > 0 && (
            <span>
              Searched {messages(scanned)}…{" "}
              <button type="button" onClick={stop}>
                Stop
              </button>
            </span>
          )}
          {state === "stopped" && <span>Stopped after {messages(scanned)}.</span>}
          <button type="button" onClick={refresh}>
            Refresh
          </button>
          {filterText.length > 0 && (
            <span>
              Only {filterText.join(" and ")}.{" "}
              <button type="button" onClick={() => showOnly(route, {})}>
                Show all
              </button>
            </span>
          )}
          {!isReadOnly && page.length > 0 && picked.size === 0 && (
            <MoveActions
              source={source}
              selection={filter}
              what={all}
              suffix="all"
              back={back}
              mayDelete={source.isServiceBus}
            />
          )}
          {picked.size > 0 && (
            <span>
              {count(picked.size)} selected.{" "}
              <button type="button" onClick={() => setPicked(new Set())}>
                Select none
              </button>
            </span>
          )}
          {picked.size > 0 && (
            <MoveActions
              source={source}
              selection={{ sequences: [...picked] }}
              what={messages(picked.size)}
              suffix="selected"
              back={back}
            />
          )}
          {(offset > 0 || hasNext) && (
            <nav aria-label="Pages of messages">
              <button type="button" disabled={offset === 0} onClick={() => turn(offset - PAGE_SIZE)}>
                Previous
              </button>
              <span>{page.length > 0 && `${count(offset + 1)} to ${count(offset + page.length)}`}</span>
              <button type="button" disabled={!hasNext} onClick={() => turn(offset + page.length)}>
                Next
              </button>
            </nav>
          )}
        </div>
        <Trouble error={error} />
        <ul class="messages" aria-label="Messages" aria-busy={state === "reading"}>
          {page.map((message) => (
            <li key={message.sequence}>
              {!isReadOnly && (
                <input
                  type="checkbox"
                  aria-label={`Select message ${message.sequence}`}
                  checked={picked.has(message.sequence)}
                  onChange={() => toggle(message.sequence)}
                />
              )}
              <Row message={message} source={source} />
            </li>
          ))}
          {page.length === 0 && (
            <li class="none">{state === "done" ? whyEmpty(source, offset, isFiltered) : EMPTY_LIST[state]}</li>
          )}
        </ul>
      </section>
    </>
  );
}

function whyEmpty({ listed, elsewhere }: Source, offset: number, isFiltered: boolean): string {
  if (offset > 0) return "The list ends before this page.";
  if (isFiltered) return "No message matches.";
  if (listed) return "No messages were ready when this list was read.";
  return elsewhere === undefined ? "No messages." : `No ready messages. ${elsewhere}`;
}

/** The messages that consumers keep returning. The ordinary list misses them while a consumer holds them. */
function Looping({ source }: { readonly source: Source }): JSX.Element | null {
  const path = `${source.path}/peek?looping=true&decode=true&count=${PAGE_SIZE}&truncate=${PREVIEW_BYTES}`;
  const { data = [] } = useLive<readonly Message[]>(path, 0);
  if (data.length === 0) return null;
  return (
    <section>
      <h2>Looping messages</h2>
      <ul class="messages looping" aria-label="Looping messages">
        {data.map((message) => (
          <li key={message.sequence}>
            <Row message={message} source={source} />
            <MoveActions
              source={source}
              selection={{ looping: true, sequences: [message.sequence] }}
              what={`message ${message.sequence}`}
              back={undefined}
            />
          </li>
        ))}
      </ul>
    </section>
  );
}

function Row({ message, source }: { readonly message: Message; readonly source: Source }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const { published_at: time, routing_key: key, properties, death, state } = message;
  return (
    <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        <time>{dateTime(time)}</time>
        {death !== undefined && <span class="badge bad">{death.reason || "dead letter"}</span>}
        {message.returns !== undefined && <span class="badge warn">returned {count(message.returns)} times</span>}
        {state !== undefined && state !== "active" && <span class="badge">{state}</span>}
        <span class="cut">{key ?? plain(properties.subject ?? properties.message_id)}</span>
        <code class="cut rest">{textOf(message)?.slice(0, SUMMARY_CHARS) ?? "(binary)"}</code>
      </summary>
      {isOpen && <MessageDetails message={message} source={source} />}
    </details>
  );
}

function DeadLetters({ route, source }: { readonly route: Route; readonly source: Source }): JSX.Element {
  const [isWhole, setWhole] = useState(false);
  const limit = isWhole ? `?limit=${Number.MAX_SAFE_INTEGER}` : "";
  const { data, error, isCurrent } = useLive<Groups>(`${source.path}/dead-letters${limit}`, 0);
  const columns: readonly Column<Group>[] = [
    {
      title: "Reason",
      cell: ({ reason, origin }) => (
        <button type="button" class="link" onClick={() => showOnly(route, { reason, origin })}>
          {reason || "(none)"}
        </button>
      ),
    },
    {
      title: "Origin",
      cell: ({ origin }) => <a href={source.linkToOrigin(origin)}>{origin}</a>,
    },
    { title: "Messages", isNumber: true, cell: (group) => count(group.count) },
    { title: "Latest", cell: ({ newest }) => <span class="whole">{dateTime(newest)}</span> },
    actionsColumn(({ reason, origin }) => (
      <MoveActions
        source={source}
        selection={{ reason, origin }}
        what={`all “${reason}” from ${origin}`}
        back={origin}
      />
    )),
  ];
  return (
    <section>
      <h2>Dead letters</h2>
      <Trouble error={error} />
      <Table
        caption="Dead letters"
        columns={source.isFixed ? columns.slice(0, -1) : columns}
        items={data?.groups ?? []}
        none={isCurrent ? "None." : "Counting…"}
      />
      {data?.complete === false && (
        <p>
          These counts cover only the first {messages(data.scanned)}. The actions apply to the whole queue.{" "}
          <button type="button" disabled={isWhole} onClick={() => setWhole(true)}>
            {isCurrent ? "Count all" : "Counting…"}
          </button>
        </p>
      )}
    </section>
  );
}
