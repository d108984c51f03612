/** Tables, and lists that the gateway sorts, filters and cuts into pages: ten thousand rows never reach the browser. */
import { type ComponentChildren, isValidElement, type JSX } from "preact";
import type { Page } from "../api/api.ts";
import { useCapabilities } from "../api/capabilities.ts";
import { type Live, useLive } from "../api/live.ts";
import { change, type Route } from "../route.ts";
import { count, plain } from "../words.ts";
import { SearchField } from "./search-field.tsx";

export interface Column<T> {
  readonly title: string;
  readonly cell: (item: T, place: number) => ComponentChildren;
  readonly isNumber?: boolean;
  /** Whether the column is left out on a read-only page. */
  readonly isAction?: boolean;
  /** Whether the column takes a whole line of a stacked row. */
  readonly isWide?: boolean;
  /** The field that the API sorts by. */
  readonly sort?: string;
}

interface Sorting {
  readonly by: string;
  readonly isReversed: boolean;
  readonly choose: (by: string, isReversed: boolean) => void;
}

interface TableProps<T> {
  readonly caption: string;
  readonly columns: readonly Column<T>[];
  readonly items: readonly T[];
  /** Shown where there are no items. */
  readonly none: string;
  readonly sorting?: Sorting;
}

/** On a phone, each row becomes a block of labelled values. */
export function Table<T>({ caption, columns: all, items, none, sorting }: TableProps<T>): JSX.Element {
  const { read_only: isReadOnly } = useCapabilities();
  const columns = all.filter(({ isAction }) => !(isAction && isReadOnly));
  return (
    // A scrolling area must be reachable by keyboard.
    <section class="scroll" aria-label={caption} tabindex={0}>
      <table class="stacked">
        <caption class="hidden">{caption}</caption>
        <thead>
          <tr>
            {columns.map((column) => (
              <Head key={column.title} column={column} sorting={sorting} />
            ))}
          </tr>
        </thead>
        <tbody>
          {items.map((item, place) => (
            <tr key={place}>
              {columns.map(({ title, isNumber, isAction, isWide, cell }) => (
                <td
                  key={title}
                  data-title={title}
                  class={isNumber ? "number" : isAction ? "action" : isWide ? "line" : undefined}
                >
                  {[cell(item, place)].filter((content) => content !== "")}
                </td>
              ))}
            </tr>
          ))}
          {items.length === 0 && (
            <tr>
              <td class="none" colSpan={columns.length}>
                <span>{none}</span>
              </td>
            </tr>
          )}
        </tbody>
      </table>
    </section>
  );
}

interface LiveTableProps<T> extends Omit<TableProps<T>, "items"> {
  readonly live: Pick<Live<unknown>, "data" | "error">;
  /** Undefined until the data has arrived. */
  readonly items: readonly T[] | undefined;
}

/** A table of data from the API, below the error of its latest request. */
export function LiveTable<T>({ live, items = [], none, ...table }: LiveTableProps<T>): JSX.Element {
  return (
    <>
      <Trouble error={live.error} />
      <Table {...table} items={items} none={noneOf(live, none)} />
    </>
  );
}

/** A column of numbers, which the API sorts by the field `sort`. */
export function numberColumn<T>(title: string, sort: string, cell: Column<T>["cell"]): Column<T> {
  return { title, sort, isNumber: true, cell };
}

interface SectionProps {
  readonly title: string;
  /** The buttons beside the title. */
  readonly tools: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Section({ title, tools, children }: SectionProps): JSX.Element {
  return (
    <section>
      <div class="tools">
        <h2>{title}</h2>
        {tools}
      </div>
      {children}
    </section>
  );
}

/** The last column of a table, with the buttons of each row. */
export function actionsColumn<T>(cell: Column<T>["cell"]): Column<T> {
  return { title: "Actions", isAction: true, cell };
}

/** The buttons that turn the pages of a list. */
export function Pages({ page, pages, turn }: { page: number; pages: number; turn: (to: number) => void }): JSX.Element {
  return (
    <nav aria-label="Pages">
      <button type="button" disabled={page <= 1} onClick={() => turn(page - 1)}>
        Previous
      </button>
      <span>
        Page {count(page)} of {count(pages)}
      </span>
      <button type="button" disabled={page >= pages} onClick={() => turn(page + 1)}>
        Next
      </button>
    </nav>
  );
}

function Head<T>({ column, sorting }: { column: Column<T>; sorting: Sorting | undefined }): JSX.Element {
  const { title, sort, isNumber = false } = column;
  const kind = isNumber ? "number" : undefined;
  if (sort === undefined || sorting === undefined)
    return (
      <th scope="col" class={kind}>
        {title}
      </th>
    );
  const isChosen = sorting.by === sort;
  const order = sorting.isReversed ? "descending" : "ascending";
  // Number columns sort descending first.
  const next = isChosen ? !sorting.isReversed : isNumber;
  return (
    <th scope="col" class={kind} aria-sort={isChosen ? order : undefined}>
      <button type="button" onClick={() => sorting.choose(sort, next)}>
        {title}
        <span aria-hidden="true">{isChosen ? (sorting.isReversed ? " ▾" : " ▴") : ""}</span>
      </button>
    </th>
  );
}

interface ListProps<T> {
  readonly route: Route;
  /** The list's path in the API. */
  readonly path: string;
  /** The plural noun of the items: `queues`. */
  readonly what: string;
  readonly columns: readonly Column<T>[];
  /** The field to sort by until the user chooses one: `name` if absent. */
  readonly defaultSort?: string;
  /** Fields that are asked for: all if absent. */
  readonly fields?: string;
  readonly none: string;
  /** The singular, if it is irregular. */
  readonly one?: string;
  /** Actions, beside the filter. */
  readonly children?: ComponentChildren;
}

const PAGE_SIZE = 100;
const POLL_INTERVAL_MS = 5_000;

export function List<T>(props: ListProps<T>): JSX.Element {
  const { route, path, what, columns, defaultSort = "name", fields, none, one, children } = props;
  const { query } = route;
  const by = query.get("sort") ?? defaultSort;
  const isReversed = query.get("down") === "1";
  const name = query.get("name") ?? "";
  const asked = new URLSearchParams({
    page: query.get("page") ?? "1",
    page_size: `${PAGE_SIZE}`,
    sort: by,
    sort_reverse: `${isReversed}`,
    name,
    ...(fields === undefined ? {} : { columns: fields }),
  });
  const { data, error, isGone } = useLive<Page<T>>(`${path}?${asked}`, POLL_INTERVAL_MS);
  const choose = (sort: string, down: boolean): void => change(route, { sort, down: down ? "1" : "", page: "" });
  const turn = (to: number): void => change(route, { page: to === 1 ? "" : `${to}` });
  return (
    <>
      <div class="tools">
        <SearchField
          label="Name contains"
          placeholder="Name contains…"
          value={name}
          onSearch={(text) => change(route, { name: text, page: "" })}
        />
        {data !== undefined && (
          <span role="status" class="faint">
            {data.filtered_count.toLocaleString("en")}
            {data.filtered_count === data.total_count ? "" : ` of ${data.total_count.toLocaleString("en")}`}{" "}
            {data.total_count === 1 ? (one ?? what.slice(0, -1)) : what}
          </span>
        )}
        {!isGone && children}
        {data !== undefined && data.page_count > 1 && <Pages page={data.page} pages={data.page_count} turn={turn} />}
      </div>
      {data === undefined ? <Waiting error={error} /> : <Trouble error={error} />}
      {error !== undefined && query.has("page") && (
        <button type="button" onClick={() => turn(1)}>
          First page
        </button>
      )}
      {data !== undefined && (
        <Table
          caption={what}
          columns={columns}
          items={data.items}
          none={name === "" ? none : `No ${what} match this filter.`}
          sorting={{ by, isReversed, choose }}
        />
      )}
    </>
  );
}

export function Trouble({ error }: { readonly error: string | undefined }): JSX.Element | null {
  return error === undefined ? null : (
    <p class="trouble" role="alert">
      {error}
    </p>
  );
}

/** A text of the gateway, which writes commands and settings between backticks. */
export function Prose({ text }: { readonly text: string }): JSX.Element {
  return <>{text.split(/`([^`]+)`/).map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>))}</>;
}

/** Stands in for a view whose data has not arrived. */
export function Waiting({ error }: { readonly error: string | undefined }): JSX.Element {
  return error === undefined ? <p class="faint">Loading…</p> : <Trouble error={error} />;
}

/** Stands in for the view of one object, such as `queue orders`, while there is no data. */
export function Absent({ what, live }: { what: string; live: Pick<Live<unknown>, "error" | "isGone"> }): JSX.Element {
  return <Waiting error={live.isGone ? `The ${what} is gone, or you may not see it.` : live.error} />;
}

/** The text of a table without rows, which is `none` only once its data has arrived. */
export function noneOf({ data, error }: Pick<Live<unknown>, "data" | "error">, none: string): string {
  return data !== undefined ? none : error === undefined ? "Loading…" : "The data could not be loaded.";
}

export function Totals({ totals }: { readonly totals: readonly (readonly [string, string])[] }): JSX.Element {
  return (
    <dl class="totals">
      {totals.map(([title, value]) => (
        <div key={title}>
          <dt>{title}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Names with their values. */
export function Pairs({ pairs }: { readonly pairs: readonly (readonly [string, unknown])[] }): JSX.Element | null {
  return pairs.length === 0 ? null : (
    <dl class="pairs">
      {pairs.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{isValidElement(value) ? value : plain(value) || <span class="faint">(empty)</span>}</dd>
        </div>
      ))}
    </dl>
  );
}

/** A card of names and values. It leaves out those that are undefined or null. */
export function Facts({ title, facts }: { title: string; facts: Readonly<Record<string, unknown>> }): JSX.Element {
  const pairs = Object.entries(facts).filter(([, value]) => value !== undefined && value !== null);
  return (
    <section class="card">
      <h2>{title}</h2>
      {pairs.length === 0 ? <span class="faint">None.</span> : <Pairs pairs={pairs} />}
    </section>
  );
}
