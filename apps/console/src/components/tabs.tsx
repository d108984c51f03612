/** The tabs of a queue, an exchange or an entity. They have the same order everywhere, and each has its own address. */
import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { linkTo, type Route } from "../route.ts";
import { count } from "../words.ts";

const LABELS = {
  overview: "Overview",
  messages: "Messages",
  consumers: "Consumers",
  routing: "Bindings",
  nats: "NATS",
  discarded: "Discarded",
  settings: "Settings",
} as const;

type TabName = keyof typeof LABELS;

interface Tab {
  readonly label?: string;
  readonly count?: number | null | undefined;
  readonly content: ComponentChildren;
}

interface TabsProps {
  readonly route: Route;
  /** The parts of the object's address. The name of a tab follows them. */
  readonly base: readonly string[];
  readonly tabs: Readonly<Partial<Record<TabName, Tab | false>>>;
  /** The object's actions. */
  readonly children: ComponentChildren;
}

export function Tabs({ route: { parts, query }, base, tabs, children }: TabsProps): JSX.Element {
  const shown = (Object.keys(LABELS) as TabName[]).flatMap((name) => (tabs[name] ? { name, ...tabs[name] } : []));
  // An address without a tab may still select messages, as in ?part=dead. Only `key` belongs to an overview.
  const wanted = parts[base.length] ?? (query.size > 0 && !query.has("key") ? "messages" : "overview");
  const current = shown.find(({ name }) => name === wanted) ?? shown[0];
  // Names the implied tab in the address, so that it stays open when its filters are cleared.
  const isImplied = parts.length === base.length && current?.name === "messages";
  useLayoutEffect(() => {
    if (isImplied) location.replace(`${linkTo(...base, "messages")}?${query}`);
  }, [isImplied]);
  return (
    <>
      <div class="tab-bar">
        <nav aria-label="Tabs">
          {shown.map((tab) => (
            <a key={tab.name} href={linkTo(...base, tab.name)} aria-current={tab === current ? "page" : undefined}>
              {tab.label ?? LABELS[tab.name]} {tab.count ? <span class="badge">{count(tab.count)}</span> : null}
            </a>
          ))}
        </nav>
        <div class="actions">{children}</div>
      </div>
      <div key={current?.name} class="panel">
        {current?.content}
      </div>
    </>
  );
}
