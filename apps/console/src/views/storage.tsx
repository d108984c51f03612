/** The deployment's streams: their size against their limit, their replicas, and the queues that take their space. */

import type { JSX } from "preact";
import type { Keeper, Stream } from "../api/api.ts";
import { useLive } from "../api/live.ts";
import { NameLink } from "../components/columns.tsx";
import { type Column, LiveTable, noneOf, Table } from "../components/table.tsx";
import { linkTo } from "../route.ts";
import { count, duration, octets } from "../words.ts";

export function Storage(): JSX.Element {
  const { data, error } = useLive<readonly Stream[]>("storage", 5_000);
  return (
    <>
      <LiveTable live={{ data, error }} caption="Streams" columns={STREAMS} items={data} none="NATS lists no stream." />
      <section>
        <h2>Largest queues and entities</h2>
        <Table
          caption="Largest queues and entities"
          columns={KEEPERS}
          items={data?.flatMap(({ largest }) => largest).sort((one, other) => other.bytes - one.bytes) ?? []}
          none={noneOf({ data, error }, "No stored messages have been measured yet.")}
        />
        <p class="faint">
          To free space, consume or purge the queues at the top of this list. A message that several queues or NATS
          consumers share is stored once, and is removed after all of them have consumed it.
        </p>
      </section>
    </>
  );
}

function KeeperName({ kind, vhost, name }: Pick<Keeper, "kind" | "vhost" | "name">): JSX.Element {
  if (kind === "consumer") return <span>NATS consumer {name}</span>;
  const link = (
    <NameLink href={kind === "entity" ? linkTo("servicebus", name) : linkTo(`${kind}s`, vhost, name)} name={name} />
  );
  return kind === "exchange" ? <span>Delayed exchange {link}</span> : link;
}

const KEEPERS: readonly Column<Keeper>[] = [
  { title: "Name", cell: (keeper) => <KeeperName {...keeper} /> },
  {
    title: "Location",
    cell: ({ kind, vhost }) => ({ queue: vhost, exchange: vhost, entity: "Service Bus", consumer: "NATS" })[kind],
  },
  { title: "Stored", isNumber: true, cell: ({ bytes }) => octets(bytes) },
  { title: "Messages", isNumber: true, cell: ({ messages }) => count(messages) },
  {
    title: "Shared with",
    cell: ({ vhost, sharers, shared_with: others }) => [
      others.map((other, place) => [place > 0 && ", ", <KeeperName key={other.name} vhost={vhost} {...other} />]),
      sharers > others.length && ` and ${count(sharers - others.length)} more`,
    ],
  },
];

const STREAMS: readonly Column<Stream>[] = [
  {
    title: "Stream",
    cell: ({ name, description, queue }) => (
      <>
        {name}
        <small class="long">
          {queue === null ? (
            // The stored text identifies the stream, but means little to a reader.
            description.endsWith("(HIP-1326)") ? (
              "AMQP: the messages of all queues"
            ) : (
              description
            )
          ) : (
            <>
              The stream queue <a href={linkTo("queues", queue.vhost, queue.name)}>{queue.name}</a>
              {queue.vhost !== "/" && ` in ${queue.vhost}`}
            </>
          )}
        </small>
      </>
    ),
  },
  { title: "Size", isWide: true, cell: (stream) => <Size stream={stream} /> },
  { title: "Messages", isNumber: true, cell: ({ messages }) => count(messages) },
  {
    title: "Oldest message",
    isNumber: true,
    cell: ({ oldest }) => (oldest === null ? "" : duration(Date.now() - oldest)),
  },
  {
    title: "Retained for",
    cell: ({ held_by: queue }) => queue !== null && <KeeperName kind="queue" {...queue} />,
  },
  { title: "Replicas", cell: (stream) => <Replicas stream={stream} /> },
];

function Size({
  stream: { name, bytes, max_bytes: most, limited_by: limit },
}: {
  readonly stream: Stream;
}): JSX.Element {
  if (bytes === null) return <>unknown</>;
  if (most === null) return <span class="whole">{octets(bytes)}, limited by the server</span>;
  return (
    <span class="whole">
      <meter aria-label={`Use of ${name}`} value={bytes / most} low={0.7} high={0.9} optimum={0} /> {octets(bytes)} of{" "}
      {octets(most)}
      {limit !== "stream" && <small> ({limit})</small>}
    </span>
  );
}

function Replicas({ stream: { replicas, configured_replicas: wanted } }: { readonly stream: Stream }): JSX.Element {
  if (replicas.length === 0) return <span class="badge bad">no leader</span>;
  const healthy = replicas.filter(({ state }) => state === "leader" || state === "current").length;
  return (
    <>
      <span class={healthy === wanted ? "badge good" : "badge bad"}>
        {healthy} of {wanted} current
      </span>
      {replicas.length > 1 &&
        replicas.map(({ server, state, lag }) => (
          <div key={server} class="whole">
            {server}: {state}
            {state === "behind" && lag > 0 && ` by ${count(lag)}`}
          </div>
        ))}
    </>
  );
}
