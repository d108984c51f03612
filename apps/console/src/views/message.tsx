/** One message in full: why it died, its properties and headers, and its payload. */

import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { get, type Message } from "../api/api.ts";
import { useCapabilities } from "../api/capabilities.ts";
import { failureOf, useLive } from "../api/live.ts";
import { type Column, Pairs, Table, Trouble } from "../components/table.tsx";
import type { Source } from "../dialogs/move.tsx";
import { Repair } from "../dialogs/repair.tsx";
import { download } from "../download.ts";
import { formatJson } from "../format-json.ts";
import { dateTime, octets, plain } from "../words.ts";

type Fields = Readonly<Record<string, unknown>>;

/** Bytes of each payload that a page of messages loads. */
export const PREVIEW_BYTES = 20_000;

/** The table of deaths shows the same. */
const DEATH_HEADERS = /^x-(death|(first|last)-death-(exchange|queue|reason))$/;

const REASONS: ReadonlyMap<unknown, string> = new Map([
  ["rejected", "A consumer rejected it without requeue."],
  ["expired", "Its time to live expired."],
  ["maxlen", "The queue was over its length limit."],
  ["delivery_limit", "It was requeued more often than the delivery limit allows."],
]);

export function MessageDetails({ message, source }: { message: Message; source: Source }): JSX.Element {
  const {
    headers = {},
    timestamp,
    scheduled_enqueue_time: scheduled,
    ...others
  } = message.properties as Fields & { readonly headers?: Fields };
  const { death, exchange, routing_key: key, redelivered, state } = message;
  const recorded = headers["x-death"];
  const deaths = Array.isArray(recorded) && death !== undefined ? recorded.map((each): Fields => each ?? {}) : [];
  const facts = {
    sequence: message.sequence,
    ...(exchange === undefined ? { state } : { exchange: exchange || "(default)", routing_key: key, redelivered }),
    ...others,
    ...(typeof timestamp === "number" && { timestamp: dateTime(1000 * timestamp) }),
    ...(typeof scheduled === "string" && { scheduled_enqueue_time: dateTime(Date.parse(scheduled)) }),
  };
  const shownHeaders = Object.entries(headers).filter(([name]) => deaths.length === 0 || !DEATH_HEADERS.test(name));
  const name = `of message ${message.sequence}`;
  return (
    <div class="message">
      {death !== undefined && (
        <div class="wide">
          <h3>Dead-letter reason</h3>
          <p>
            <strong>{death.reason || "No reason"}</strong> in{" "}
            <a href={source.linkToOrigin(death.origin)}>{death.origin}</a>.{" "}
            {source.isServiceBus ? plain(headers.DeadLetterErrorDescription) : REASONS.get(death.reason)}
          </p>
          {deaths.length > 0 && <Table caption={`Deaths ${name}`} columns={DEATHS} items={deaths} none="" />}
        </div>
      )}
      <div>
        <h3>Properties</h3>
        <Pairs pairs={Object.entries(facts)} />
        {shownHeaders.length > 0 && <h3>{source.isServiceBus ? "Application properties" : "Headers"}</h3>}
        <Pairs pairs={shownHeaders} />
      </div>
      <Payload preview={message} source={source} />
    </div>
  );
}

const DEATHS: readonly Column<Fields>[] = [
  { title: "Queue", cell: ({ queue }) => plain(queue) },
  { title: "Reason", cell: ({ reason }) => plain(reason) },
  { title: "Count", isNumber: true, cell: ({ count }) => plain(count) },
  {
    title: "First time",
    cell: ({ time }) => <span class="whole">{typeof time === "number" ? dateTime(1000 * time) : plain(time)}</span>,
  },
  { title: "Exchange", cell: ({ exchange }) => plain(exchange) || "(default)" },
  { title: "Routing keys", cell: ({ "routing-keys": keys }) => <code>{[keys].flat().map(plain).join(", ")}</code> },
];

const DECODINGS = {
  gzip: "decompressed gzip",
  deflate: "decompressed deflate",
  "amqp-string": "an AMQP 1.0 string",
  "amqp-value": "an AMQP 1.0 value",
} as const;

/** Undefined for a binary body. */
export function textOf({ decoded, payload, payload_encoding: encoding }: Message): string | undefined {
  return decoded?.text ?? (encoding === "string" ? payload : undefined);
}

function Payload({ preview, source }: { preview: Message; source: Source }): JSX.Element {
  const [isWanted, setWanted] = useState(false);
  const isLooping = preview.returns !== undefined;
  const peek = `${source.path}/peek?sequences=${preview.sequence}${isLooping ? "&looping=true" : ""}`;
  const whole = useLive<readonly Message[]>(isWanted ? `${peek}&decode=true` : undefined, 0);
  const message = whole.data?.[0] ?? preview;
  const { decoded, payload_bytes: size } = message;
  const text = textOf(message);
  // A page of messages does not decompress large bodies. These are the starts of gzip and deflate in base64.
  const mayDecode = text === undefined && /^(H4s|e[AFJN])/.test(message.payload);
  const isCut = (size > PREVIEW_BYTES || decoded?.truncated === true || mayDecode) && message === preview;
  const isEditable = !useCapabilities().read_only && !source.isFixed && !isLooping && preview.state !== "scheduled";
  const formatted = useMemo(() => (text === undefined ? undefined : formatJson(text)), [text]);
  return (
    <div>
      <h3>
        Payload{" "}
        <small>
          {octets(size)}
          {decoded && `, ${DECODINGS[decoded.from]}`}
          {text === undefined ? ", as base64" : formatted === undefined ? "" : ", formatted JSON"}
        </small>
      </h3>
      <pre class="payload">{formatted ?? text ?? message.payload}</pre>
      <Trouble error={whole.data?.length === 0 ? "The message is no longer in the queue." : whole.error} />
      {isCut && whole.data === undefined && (
        <button type="button" disabled={isWanted && whole.error === undefined} onClick={() => setWanted(true)}>
          {isWanted && whole.error === undefined
            ? "Loading…"
            : `Show the whole payload${isEditable ? " to edit it" : ""}`}
        </button>
      )}
      {!isCut && isEditable && <Repair message={message} source={source} />}{" "}
      <Download peek={peek} sequence={preview.sequence} />
    </div>
  );
}

/** Saves the whole body as it was published. */
function Download({ peek, sequence }: { readonly peek: string; readonly sequence: number }): JSX.Element {
  const [error, setError] = useState<string>();
  const save = async (): Promise<undefined> => {
    const [message] = await get<readonly Message[]>(`${peek}&encoding=base64`);
    if (message === undefined) throw new Error("The message is no longer in the queue.");
    download(
      `message-${sequence}.bin`,
      Uint8Array.from(atob(message.payload), (each) => each.charCodeAt(0)),
    );
  };
  return (
    <>
      <button type="button" onClick={() => void save().catch(failureOf).then(setError)}>
        Download
      </button>
      <Trouble error={error} />
    </>
  );
}
