/** The queues of a virtual host, and one of them with its bindings, its consumers and its next messages. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type Binding, type Consumer, type Message, pathOf, type Queue, type QueueDetails } from "./api.ts";
import { ConnectionLink } from "./connections.tsx";
import { useLive } from "./live.ts";
import { linkTo, type Route } from "./route.ts";
import { type Column, List, Table, Trouble } from "./table.tsx";
import { count, duration, json, named, octets } from "./words.ts";

type Listed = Queue & { readonly message_age?: number };

function age(seconds: number | null | undefined): string {
  return typeof seconds === "number" ? duration(Date.now() - 1000 * seconds) : "";
}

export function Queues({ route, vhost }: { readonly route: Route; readonly vhost: string }): JSX.Element {
  const columns: readonly Column<Listed>[] = [
    { title: "Name", sort: "name", cell: ({ name }) => <a href={linkTo("queues", vhost, name)}>{name}</a> },
    { title: "Ready", sort: "messages_ready", isNumber: true, cell: (queue) => count(queue.messages_ready) },
    {
      title: "Unacknowledged",
      sort: "messages_unacknowledged",
      isNumber: true,
      cell: (queue) => count(queue.messages_unacknowledged),
    },
    { title: "Consumers", sort: "consumers", isNumber: true, cell: ({ consumers }) => count(consumers) },
    {
      title: "Oldest message",
      sort: "message_age",
      isNumber: true,
      cell: ({ message_age: age }) => (age === undefined ? "" : duration(1000 * age)),
    },
    { title: "Features", cell: (queue) => <span class="long">{features(queue)}</span> },
  ];
  return (
    <List
      route={route}
      path={pathOf("queues", vhost)}
      what="queues"
      columns={columns}
      fields={FIELDS}
      none={`There are no queues in virtual host ${vhost} yet: clients declare them.`}
    />
  );
}

const FIELDS =
  "name,type,durable,exclusive,auto_delete,arguments,effective_policy_definition,messages_ready,messages_unacknowledged,consumers,message_age";

/** With the arguments that an imported policy gives it. */
function features({ durable, exclusive, auto_delete: autoDelete, ...queue }: Queue): string {
  const declared = Object.entries(queue.arguments).filter(
    ([name, value]) => name !== "x-queue-type" || value !== "classic",
  );
  const applied = named({ ...Object.fromEntries(declared), ...queue.effective_policy_definition });
  return [durable ? "" : "transient", exclusive ? "exclusive" : "", autoDelete ? "auto-delete" : "", applied]
    .filter(Boolean)
    .join(", ");
}

export function QueuePage({ vhost, name }: { readonly vhost: string; readonly name: string }): JSX.Element {
  const path = pathOf("queues", vhost, name);
  const { data, error } = useLive<QueueDetails>(path, 2_000);
  const bindings = useLive<readonly Binding[]>(`${path}/bindings`, 10_000);
  if (data === undefined) return <Trouble error={error} />;
  const numbers: readonly (readonly [string, string])[] = [
    ["Ready", count(data.messages_ready)],
    ["Unacknowledged", count(data.messages_unacknowledged)],
    ["Consumers", count(data.consumers)],
    ["Oldest message", age(data.head_message_timestamp) || "none"],
  ];
  return (
    <>
      <Trouble error={error} />
      <dl class="totals">
        {numbers.map(([title, value]) => (
          <div key={title}>
            <dt>{title}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      <p>{features(data) || data.type}</p>
      <Peek path={path} />
      <section>
        <h2>Bindings</h2>
        <Trouble error={bindings.error} />
        <Table caption="Bindings" columns={bindingColumns(vhost)} items={bindings.data ?? []} none="There are none." />
      </section>
      <section>
        <h2>Consumers</h2>
        <Table
          caption="Consumers"
          columns={consumerColumns(vhost)}
          items={data.consumer_details}
          none="Nobody consumes this queue: its messages wait."
        />
      </section>
    </>
  );
}

function bindingColumns(vhost: string): readonly Column<Binding>[] {
  return [
    { title: "Exchange", cell: ({ source }) => <ExchangeLink vhost={vhost} name={source} /> },
    { title: "Key", cell: (binding) => <code>{binding.routing_key}</code> },
    { title: "Arguments", cell: (binding) => json(binding.arguments) },
  ];
}

export function ExchangeLink({ vhost, name }: { readonly vhost: string; readonly name: string }): JSX.Element {
  return <a href={linkTo("exchanges", vhost, name || "amq.default")}>{name || "(default)"}</a>;
}

function consumerColumns(vhost: string): readonly Column<Consumer>[] {
  return [
    { title: "Tag", cell: (consumer) => consumer.consumer_tag },
    { title: "User", cell: ({ channel_details: channel }) => channel.user },
    {
      title: "Connection",
      cell: ({ channel_details: { connection_name: name } }) => <ConnectionLink vhost={vhost} name={name} />,
    },
    { title: "Prefetch", isNumber: true, cell: ({ prefetch_count: most }) => (most === 0 ? "unlimited" : count(most)) },
    { title: "Acknowledges", cell: ({ ack_required: acknowledges }) => (acknowledges ? "yes" : "no") },
  ];
}

/** Octets of each payload that are shown. */
const SHOWN = 2_000;

function Peek({ path }: { readonly path: string }): JSX.Element {
  const [asked, setAsked] = useState(0);
  const query = `count=20&truncate=${SHOWN}&time=${asked}`;
  const { data, error, isCurrent } = useLive<readonly Message[]>(asked === 0 ? undefined : `${path}/peek?${query}`, 0);
  return (
    <section>
      <h2>Next messages</h2>
      <p>
        <button type="button" onClick={() => setAsked(Date.now())}>
          {asked === 0 ? "Look at the next 20" : "Look again"}
        </button>{" "}
        They stay in the queue as they are.
      </p>
      <Trouble error={error} />
      {data !== undefined && isCurrent && (
        <Table caption="Next messages" columns={MESSAGES} items={data} none="No message is ready." />
      )}
    </section>
  );
}

const MESSAGES: readonly Column<Message>[] = [
  { title: "Age", isNumber: true, cell: (message) => duration(Date.now() - message.published_at) },
  { title: "Exchange", cell: ({ exchange }) => exchange || "(default)" },
  { title: "Key", cell: (message) => <code>{message.routing_key}</code> },
  { title: "Properties", cell: ({ properties }) => <code class="long">{json(properties)}</code> },
  {
    title: "Payload",
    cell: ({ payload, payload_encoding: encoding, payload_bytes: size }) => (
      <>
        <pre>{payload}</pre>
        {encoding === "base64" && <small>base64, </small>}
        <small>
          {octets(size)}
          {size > SHOWN && `, the first ${octets(SHOWN)} are shown`}
        </small>
      </>
    ),
  },
];
