/** Who holds the unacknowledged messages of a queue, and for how long. */
import type { JSX } from "preact";
import type { Holder } from "../api/api.ts";
import { count, duration, octets } from "../words.ts";
import { ConnectionLink } from "./links.tsx";
import { type Column, Table } from "./table.tsx";

export function Holders({ vhost, holders }: { vhost: string; holders: readonly Holder[] }): JSX.Element {
  const columns: readonly Column<Holder>[] = [
    {
      title: "Client",
      cell: ({ client, connection_name: name, channel, consumer_tag: tag }) => (
        <>
          <ConnectionLink vhost={vhost} name={name} text={client} />
          <small class="long">
            channel {channel}, {tag ?? "basic.get"}
          </small>
        </>
      ),
    },
    { title: "Messages", isNumber: true, cell: ({ messages }) => count(messages) },
    { title: "Size", isNumber: true, cell: ({ message_bytes: bytes }) => octets(bytes) },
    { title: "Longest wait", isNumber: true, cell: ({ held_ms: heldMs }) => duration(heldMs) },
    {
      title: "Oldest deliveries",
      isWide: true,
      cell: ({ oldest }, place) =>
        oldest
          .slice(0, place === 0 ? undefined : 1)
          .map(({ sequence, routing_key: key, payload_bytes: bytes, held_ms: heldMs }) => (
            <div key={sequence}>
              #{sequence} <code>{key}</code>{" "}
              <small>
                {octets(bytes)}, {duration(heldMs)}
              </small>
            </div>
          )),
    },
  ];
  return (
    <section>
      <h2>Unacknowledged messages</h2>
      <Table caption="Unacknowledged messages" columns={columns} items={holders} none="" />
    </section>
  );
}
