/** The delayed messages that wait for an exchange or a queue. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Delayed as Report, WaitingMessage } from "../api/api.ts";
import { refresh, useLive } from "../api/live.ts";
import { count, dateTime, messages, octets } from "../words.ts";
import { type Column, Table, Waiting } from "./table.tsx";

const COLUMNS: readonly Column<WaitingMessage>[] = [
  { title: "Due", cell: ({ due_at: time }) => <span class="whole">{dateTime(time)}</span> },
  { title: "Routing key", cell: ({ routing_key: key }) => <code>{key}</code> },
  { title: "Delayed by", cell: ({ retry }) => (retry ? "a consumer's retry" : "its publisher") },
  { title: "Size", isNumber: true, cell: ({ payload_bytes: size }) => octets(size) },
];

/** Unless `isExpected`, it appears only if messages may be waiting. */
export function Delayed({ path, isExpected = false }: { path: string; isExpected?: boolean }): JSX.Element | null {
  const [isWhole, setWhole] = useState(false);
  const limit = isWhole ? `?limit=${Number.MAX_SAFE_INTEGER}` : "";
  const { data, error, isCurrent } = useLive<Report>(`${path}/delayed${limit}`, 0);
  if (!isExpected && !isWhole && (data === undefined || (data.messages === 0 && data.complete))) return null;
  return (
    <section>
      <h2>Delayed messages</h2>
      {data === undefined || error !== undefined ? (
        <Waiting error={error} />
      ) : (
        <>
          <div class="tools">
            <button type="button" aria-label="Refresh the delayed messages" onClick={refresh}>
              Refresh
            </button>
            <span>
              {messages(data.messages)} waiting
              {!data.complete &&
                ` (only the virtual host's first ${count(data.scanned)} delayed messages were checked)`}
              .{data.messages > data.next.length && ` These ${data.next.length} are due first.`}
            </span>
            {!data.complete && (
              <button type="button" disabled={isWhole} onClick={() => setWhole(true)}>
                {isCurrent ? "Count all" : "Counting…"}
              </button>
            )}
          </div>
          <Table caption="Delayed messages" columns={COLUMNS} items={data.next} none="No messages are waiting." />
        </>
      )}
    </section>
  );
}
