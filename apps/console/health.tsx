/** The troubles of `amqp-gateway status`, at the top of the overview. */
import type { JSX } from "preact";
import type { Status } from "./api.ts";
import { useLive } from "./live.ts";
import { type Column, Table, Trouble } from "./table.tsx";

const POLL_INTERVAL_MS = 5_000;

const COLUMNS: readonly Column<Status["troubles"][number]>[] = [
  {
    title: "Severity",
    cell: ({ severity }) => <span class={severity === "critical" ? "badge bad" : "badge"}>{severity}</span>,
  },
  { title: "Trouble", cell: ({ kind }) => <span class="whole">{kind.replaceAll("-", " ")}</span> },
  { title: "Finding", cell: ({ text }) => <span class="long">{text}</span> },
  { title: "Remedy", cell: ({ remedy }) => <span class="long">{remedy}</span> },
];

export function Health(): JSX.Element {
  const { data, error } = useLive<Status>("status", POLL_INTERVAL_MS);
  if (error !== undefined) return <Trouble error={`The health is unknown: ${error}`} />;
  if (data === undefined) return <p class="faint">Checking the health…</p>;
  if (data.troubles.length === 0)
    return (
      <p>
        <span class="badge good">healthy</span> No trouble was found.
      </p>
    );
  return (
    <section>
      <h2>Troubles</h2>
      <Table caption="Troubles" columns={COLUMNS} items={data.troubles} none="" />
    </section>
  );
}
