/** The messages that ended without a consumer: their counts by reason, and a searchable list of the latest ones. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type Discard, type DiscardGroup, pathOf, type Queue } from "../api/api.ts";
import { useLive } from "../api/live.ts";
import { isOfAll, NameLink, vhostColumn } from "../components/columns.tsx";
import { linkToPeer } from "../components/health.tsx";
import { SearchField } from "../components/search-field.tsx";
import { type Column, LiveTable, Table } from "../components/table.tsx";
import { change, linkTo, type Route } from "../route.ts";
import { clock, count, dateTime, messages } from "../words.ts";

const POLL_INTERVAL_MS = 5_000;
const MAX_ROWS = 100;

const UNSEARCHABLE = " A purge or a deletion is listed without ids and keys: clear the search to see those.";

const REASONS: ReadonlyMap<string, string> = new Map([
  ["unroutable", "Unroutable"],
  ["expired", "Expired"],
  ["maxlen", "Length limit"],
  ["queue_full", "Queue full"],
  ["rejected", "Rejected"],
  ["delivery_limit", "Delivery limit"],
  ["purged", "Purged"],
  ["deleted", "Queue deleted"],
  ["removed", "Removed by an operator"],
  ["filtered", "Filtered out"],
  ["duplicate", "Duplicate"],
  ["undeliverable", "Undeliverable"],
  ["too_large", "Too large"],
  ["invalid_subject", "Invalid NATS subject"],
  ["no_reply_to", "Answer without reply-to"],
]);

const labelOf = (reason: string): string => REASONS.get(reason) ?? reason;

type Row = Discard & Partial<DiscardGroup>;
type Counts = Pick<Queue, "discards" | "dead_lettered">;

/** Dead letters are not included, because they still exist. */
export function discardedOf({ discards = {} }: Counts): number {
  return Object.values(discards).reduce((sum, each) => sum + each, 0);
}

/** A count in a list, which links to the object's Discarded tab. */
export function DiscardedLink({ total, base }: { total: number; base: readonly string[] }): JSX.Element {
  return total === 0 ? (
    <>0</>
  ) : (
    <a href={linkTo(...base, "discarded")} aria-label={`${count(total)} discarded`}>
      {count(total)}
    </a>
  );
}

export function DiscardCounts({ of: { discards = {}, dead_lettered: dead = {} } }: { of: Counts }): JSX.Element | null {
  const reasons = Object.keys({ ...discards, ...dead });
  if (reasons.length === 0) return null;
  const columns: readonly Column<string>[] = [
    { title: "Reason", cell: labelOf },
    { title: "Discarded", isNumber: true, cell: (reason) => count(discards[reason] ?? 0) },
    { title: "Dead-lettered", isNumber: true, cell: (reason) => count(dead[reason] ?? 0) },
  ];
  return (
    <section>
      <h2>Totals since the gateways started</h2>
      <Table caption="Totals by reason" columns={columns} items={reasons} none="" />
    </section>
  );
}

interface DiscardsProps {
  readonly route: Route;
  readonly vhost: string;
  /** Lists only the discards of this queue, exchange or entity. */
  readonly of?: Readonly<Partial<Record<Discard["kind"], string>>>;
}

export function Discards({ route, vhost, of }: DiscardsProps): JSX.Element {
  const [search, reason] = [route.query.get("search")?.trim() ?? "", route.query.get("reason") ?? ""];
  const asked = new URLSearchParams({
    ...of,
    ...(search && { search }),
    ...(reason && { reason }),
    count: `${MAX_ROWS}`,
  });
  const isSingle = search !== "" || route.query.has("single");
  const list = isSingle ? "discards" : "discard-groups";
  const path = `${isOfAll(route) ? list : pathOf(list, vhost)}?${asked}`;
  const live = useLive<readonly Discard[]>(path, POLL_INTERVAL_MS);
  // A new search ends the pause.
  const [paused, setPaused] = useState<{ readonly path: string; readonly items: readonly Discard[] }>();
  const isPaused = paused?.path === path;
  const items = isPaused ? paused.items : (live.data ?? []);
  return (
    <section>
      <div class="tools">
        <SearchField
          label="Message id or routing key"
          placeholder="Id or routing key…"
          title="A part of the message id, the correlation id or the routing key"
          value={search}
          onSearch={(text) => change(route, { search: text })}
        />
        <select
          aria-label="Reason"
          value={reason}
          onChange={({ currentTarget }) => change(route, { reason: currentTarget.value })}
        >
          <option value="">All reasons</option>
          {[...REASONS].map(([value, label]) => (
            <option key={value} value={value}>
              {label}
            </option>
          ))}
        </select>
        {search === "" && (
          <button type="button" onClick={() => change(route, { single: isSingle ? "" : "1" })}>
            {isSingle ? "Group repeats" : "Show each message"}
          </button>
        )}
        <button type="button" onClick={() => setPaused(isPaused ? undefined : { path, items })}>
          {isPaused ? "Resume" : "Pause"}
        </button>
        {items.length === MAX_ROWS && <span class="faint">Showing the latest {MAX_ROWS}.</span>}
      </div>
      <LiveTable
        live={live}
        caption="Discarded messages"
        columns={[MESSAGE, ...(of === undefined ? [PLACE, ...vhostColumn(route)] : []), ...DETAILS]}
        items={items}
        none={
          search || reason
            ? `No recently discarded message matches.${search && UNSEARCHABLE}`
            : "No recently discarded messages."
        }
      />
      <p class="faint">
        Each gateway keeps its latest discards in memory, without their bodies. At high rates it lists only a sample,
        and a group counts only the listed messages; the totals are exact. You see only the queues and exchanges that
        you may read.
      </p>
    </section>
  );
}

const MESSAGE: Column<Row> = {
  title: "Message",
  cell: ({
    messages: total,
    message_id: id,
    exchange,
    routing_key: key,
    routing_keys: keys = [],
    other_keys: others = 0,
  }) => (
    <>
      {total === 1
        ? (id ?? <span class="faint">No message id</span>)
        : total === null
          ? "All messages"
          : messages(total)}
      {keys.length > 1 ? (
        keys.map((each) => (
          <small key={each.key} class="long">
            <code>{each.key}</code> × {count(each.messages)}
          </small>
        ))
      ) : (
        <small class="long">
          {key && <code>{key}</code>} {exchange !== undefined && `via ${exchange || "the default exchange"}`}
        </small>
      )}
      {others > 0 && <small>and {count(others)} more</small>}
    </>
  ),
};

const PLACE: Column<Discard> = {
  title: "Discarded by",
  cell: ({ kind, vhost, name }) => (
    <>
      <span class="faint">{kind} </span>
      <NameLink
        href={kind === "entity" ? linkTo("servicebus", name) : linkTo(`${kind}s`, vhost, name || "amq.default")}
        name={name || "(default)"}
      />
    </>
  ),
};

const DETAILS: readonly Column<Row>[] = [
  {
    title: "Reason",
    isWide: true,
    cell: ({ reason, outcome, explanation }) => (
      <>
        {outcome === "dead_lettered" || outcome === "kept_for_nats" ? (
          <span class="badge">
            {labelOf(reason)}, {outcome === "dead_lettered" ? "dead-lettered" : "kept for NATS"}
          </span>
        ) : (
          <span class="badge bad">{labelOf(reason)}</span>
        )}
        <small class="long">{explanation}</small>
      </>
    ),
  },
  {
    title: "Publisher",
    cell: ({ vhost, publisher }) =>
      publisher && (
        <a class="words" href={linkToPeer(vhost, publisher.peer)} title={`User ${publisher.user} at ${publisher.peer}`}>
          {publisher.client}
        </a>
      ),
  },
  {
    title: "Time",
    isNumber: true,
    cell: ({ time, first_time: first = time }) => (
      <>
        <div>{timeOf(time)}</div>
        {first < time && <small>first {timeOf(first)}</small>}
      </>
    ),
  },
];

function timeOf(time: number): string {
  return new Date(time).toDateString() === new Date().toDateString() ? clock(time / 1000) : dateTime(time);
}
