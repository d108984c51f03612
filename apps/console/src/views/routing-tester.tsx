/** Shows the queues that a message would reach from an exchange, without publishing it. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Reached } from "../api/api.ts";
import { failureOf, useLive } from "../api/live.ts";
import { SearchField } from "../components/search-field.tsx";
import { Trouble } from "../components/table.tsx";
import { DraftContext } from "../dialogs/drafts.ts";
import { Entries } from "../dialogs/entries.tsx";
import { MESSAGE_PROPERTIES } from "../dialogs/keys.ts";
import { fromRows, type Row } from "../dialogs/rows.ts";
import { change, linkTo, type Route } from "../route.ts";

const POLL_INTERVAL_MS = 3_000;

/** A consistent-hash exchange can route by these. */
const HASHED_PROPERTIES = Object.fromEntries(
  Object.entries(MESSAGE_PROPERTIES).filter(([name]) => ["message_id", "correlation_id", "timestamp"].includes(name)),
);

interface RoutingTest {
  readonly reached: readonly string[] | undefined;
  readonly error: string | undefined;
  readonly setHeaders: (rows: readonly Row[]) => void;
  readonly setProperties: (rows: readonly Row[]) => void;
}

/** `path` is the exchange's. The key is in the page's address. */
export function useRoutingTest(route: Route, path: string): RoutingTest {
  const [headers, setHeaders] = useState<readonly Row[]>([]);
  const [others, setProperties] = useState<readonly Row[]>([]);
  let asked: string | undefined;
  let invalid: string | undefined;
  try {
    const properties = JSON.stringify({ ...fromRows(others), headers: fromRows(headers) });
    asked = `${path}/route?${new URLSearchParams({ routing_key: route.query.get("key") ?? "", properties })}`;
  } catch (failure) {
    invalid = failureOf(failure);
  }
  const { data, isCurrent, error = invalid } = useLive<Reached>(asked, POLL_INTERVAL_MS);
  return { reached: isCurrent && error === undefined ? data?.queues : undefined, error, setHeaders, setProperties };
}

export function RoutingTester({ route, vhost, test }: { route: Route; vhost: string; test: RoutingTest }): JSX.Element {
  const { reached, error } = test;
  const key = route.query.get("key") ?? "";
  return (
    <section>
      <h2>Test a routing key</h2>
      <form class="inline card" onSubmit={(event) => event.preventDefault()}>
        <div>
          <span aria-hidden="true">Routing key </span>
          <SearchField label="Routing key" value={key} onSearch={(text) => change(route, { key: text })} />
        </div>
        <DraftContext.Provider value={linkTo(...route.parts.slice(0, 3))}>
          <Entries name="headers" label="Headers" other="header" onChange={test.setHeaders} />
          <Entries name="properties" label="Properties" keys={HASHED_PROPERTIES} onChange={test.setProperties} />
        </DraftContext.Provider>
      </form>
      <Trouble error={error} />
      <div role="status">
        {reached !== undefined && (
          <p>
            This message{key === "" && ", with the empty key,"} would reach{reached.length === 0 ? " no queue." : ":"}
          </p>
        )}
        {reached !== undefined && reached.length > 0 && (
          <ul class="found">
            {reached.map((queue) => (
              <li key={queue}>
                <a href={linkTo("queues", vhost, queue)}>{queue}</a>
              </li>
            ))}
          </ul>
        )}
      </div>
    </section>
  );
}
