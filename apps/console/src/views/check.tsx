/** The findings of `amqp-gateway check` for the gateway that serves the page, the worst first. */
import type { JSX } from "preact";
import type { Finding } from "../api/api.ts";
import { useLive } from "../api/live.ts";
import { type Column, LiveTable, Prose } from "../components/table.tsx";

const STATES = ["failed", "warning", "ok"] as const;
const BADGES = { failed: "badge bad", warning: "badge warn", ok: "badge good" } as const;

const COLUMNS: readonly Column<Finding>[] = [
  { title: "Subject", cell: ({ what }) => what },
  { title: "State", cell: ({ state }) => <span class={BADGES[state]}>{state}</span> },
  {
    title: "Finding",
    isWide: true,
    cell: ({ text }) => (
      <span class="long">
        <Prose text={text} />
      </span>
    ),
  },
];

export function Check(): JSX.Element {
  const { data, error } = useLive<readonly Finding[]>("check", 60_000);
  return (
    <>
      <LiveTable
        live={{ data, error }}
        caption="Findings"
        columns={COLUMNS}
        items={STATES.flatMap((wanted) => data?.filter(({ state }) => state === wanted) ?? [])}
        none="Nothing was checked."
      />
      <p class="faint">These checks use the settings of the gateway that serves this page.</p>
    </>
  );
}
