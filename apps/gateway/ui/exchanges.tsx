/** The exchanges of a virtual host, and one of them with its bindings and where it would put a key. */
import type { JSX } from "preact";
import { type Binding, type Exchange, pathOf } from "./api.ts";
import { useLive } from "./live.ts";
import { ExchangeLink } from "./queues.tsx";
import { change, linkTo, type Route } from "./route.ts";
import { type Column, List, Table, Trouble } from "./table.tsx";
import { json, named } from "./words.ts";

interface ExchangesProps {
  readonly route: Route;
  readonly vhost: string;
}

export function Exchanges({ route, vhost }: ExchangesProps): JSX.Element {
  const columns: readonly Column<Exchange>[] = [
    { title: "Name", sort: "name", cell: ({ name }) => <ExchangeLink vhost={vhost} name={name} /> },
    { title: "Type", sort: "type", cell: ({ type }) => type },
    { title: "Features", cell: (exchange) => <span class="long">{features(exchange)}</span> },
  ];
  return <List route={route} path={pathOf("exchanges", vhost)} what="exchanges" columns={columns} none="" />;
}

function features({ durable, internal, auto_delete: autoDelete, arguments: args }: Exchange): string {
  return [durable ? "" : "transient", internal ? "internal" : "", autoDelete ? "auto-delete" : "", named(args)]
    .filter(Boolean)
    .join(", ");
}

export function ExchangePage({ route, vhost, name }: ExchangesProps & { readonly name: string }): JSX.Element {
  const path = pathOf("exchanges", vhost, name);
  const { data, error } = useLive<Exchange>(path, 10_000);
  const bindings = useLive<readonly Binding[]>(`${path}/bindings/source`, 10_000);
  if (data === undefined) return <Trouble error={error} />;
  return (
    <>
      <Trouble error={error} />
      <p>{[data.type, features(data)].filter(Boolean).join(", ")}</p>
      <Routing route={route} vhost={vhost} path={path} />
      <section>
        <h2>Bindings</h2>
        <Trouble error={bindings.error} />
        <Table
          caption="Bindings"
          columns={[
            { title: "Key", cell: (binding) => <code>{binding.routing_key}</code> },
            {
              title: "Queue",
              cell: ({ destination, destination_type: type }) => (
                <a href={linkTo(`${type}s`, vhost, destination)}>
                  {type === "queue" ? destination : `${destination} (exchange)`}
                </a>
              ),
            },
            { title: "Arguments", cell: (binding) => json(binding.arguments) },
          ]}
          items={bindings.data ?? []}
          none="No queue is bound: what is published here is dropped, or returned to its publisher."
        />
      </section>
    </>
  );
}

function Routing({ route, vhost, path }: ExchangesProps & { readonly path: string }): JSX.Element {
  const key = route.query.get("key") ?? undefined;
  const asked = key === undefined ? undefined : `${path}/route?${new URLSearchParams({ routing_key: key })}`;
  const { data, error, isCurrent } = useLive<{ readonly queues: readonly string[] }>(asked, 0);
  return (
    <section>
      <h2>Where would this key go?</h2>
      <label>
        Routing key{" "}
        <input
          type="text"
          value={key ?? ""}
          autocomplete="off"
          spellcheck={false}
          onInput={({ currentTarget }) => change(route, { key: currentTarget.value })}
        />
      </label>
      <Trouble error={error} />
      <div role="status">
        {data !== undefined && isCurrent && data.queues.length === 0 && <p>To no queue.</p>}
        {data !== undefined && isCurrent && data.queues.length > 0 && (
          <ul class="found">
            {data.queues.map((queue) => (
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
