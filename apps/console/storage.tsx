/** The deployment's streams: their size against their limit, their replicas, and the queue that holds back each trim. */
import type { JSX } from "preact";
import type { Stream } from "./api.ts";
import { useLive } from "./live.ts";
import { linkTo } from "./route.ts";
import { type Column, noneOf, Table, Trouble } from "./table.tsx";
import { count, duration, octets } from "./words.ts";

export function Storage(): JSX.Element {
  const { data, error } = useLive<readonly Stream[]>("storage", 5_000);
  return (
    <>
      <Trouble error={error} />
      <Table
        caption="Streams"
        columns={STREAMS}
        items={data ?? []}
        none={noneOf({ data, error }, "NATS lists no stream.")}
      />
      <p class="faint">
        To free space, consume the queues with the most bytes. The longest queue, and the one with the oldest message,
        may take very little. A message stays until no queue needs it.
      </p>
    </>
  );
}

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
  { title: "Size", cell: (stream) => <Size stream={stream} /> },
  { title: "Messages", isNumber: true, cell: ({ messages }) => count(messages) },
  { title: "Oldest", isNumber: true, cell: ({ oldest }) => (oldest === null ? "" : duration(Date.now() - oldest)) },
  {
    title: "Trim held back by",
    cell: ({ held_by: queue }) =>
      queue !== null && <a href={linkTo("queues", queue.vhost, queue.name)}>{queue.name}</a>,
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
