/** The dialog that edits a message and sends the edited copy back. Only what the user has changed is sent. */
import type { JSX } from "preact";
import type { Message } from "../api/api.ts";
import { formatJson } from "../format-json.ts";
import { Confirm } from "./confirm.tsx";
import { Entries } from "./entries.tsx";
import { Check, Field, type Form } from "./fields.tsx";
import { MESSAGE_PROPERTIES, SERVICE_BUS_PROPERTIES } from "./keys.ts";
import { fitsTextArea, withLineBreaksOf } from "./line-breaks.ts";
import { countSelected, needsToMove, type Source, transfer } from "./move.tsx";

type Fields = Readonly<Record<string, unknown>>;

/** The broker writes these. */
const FIXED_HEADERS =
  /^(x-(death|deaths-since-move|(first|last)-death-(exchange|queue|reason))|DeadLetter(Reason|ErrorDescription))$/;
const FIXED_PROPERTIES = /^(headers|delivery_count|scheduled_enqueue_time)$/;

/** `message` has its whole payload. */
export function Repair({ message, source }: { readonly message: Message; readonly source: Source }): JSX.Element {
  const { sequence, death } = message;
  const properties = without(message.properties, FIXED_PROPERTIES);
  const headers = without((message.properties.headers ?? {}) as Fields, FIXED_HEADERS);
  const { payload, encoding, compression } = toEditable(message);
  const wasJson = encoding === "string" && /^\s*[[{]/.test(payload) && formatJson(payload) !== undefined;
  const toRequest = async (form: Form): Promise<object> => {
    const edited = form.object("properties");
    if ("headers" in edited) throw new Error("Enter headers in their own fields.");
    const written = withLineBreaksOf(payload, form.text("payload"));
    const isText = form.text("encoding") === "string";
    const isJson = wasJson || /[/+]json\s*(;|$)/i.test(String(edited.content_type));
    if (isText && isJson && !form.flag("unchecked")) checkJson(written);
    const isSame = written === payload && form.text("encoding") === encoding;
    const content =
      isText && compression !== undefined
        ? { payload: await compress(written, compression), payload_encoding: "base64" }
        : { payload: written, payload_encoding: form.text("encoding") };
    const target = form.text("target");
    return {
      sequence,
      ...(!isSame && content),
      properties: { ...patchOf(properties, edited), headers: patchOf(headers, form.object("headers")) },
      ...(target !== death?.origin && { to_queue: target }),
    };
  };
  return (
    <Confirm
      label="Edit and send"
      name={`Edit and send message ${sequence}`}
      heading="Edit"
      what={`message ${sequence} in ${source.what}`}
      stake={async () => [
        (await countSelected(source, { sequences: [sequence] })).messages > 0
          ? "At present, this would replace 1 message."
          : "The message was not found. A consumer may have taken it.",
      ]}
      check={source.check}
      verb="Send"
      needs={needsToMove(source, "amq.default")}
      run={async (form, running) => transfer(`${source.path}/repair`, await toRequest(form), "Repaired", running)}
    >
      <Field
        name="target"
        label="Send to"
        value={death?.origin}
        hint="The original is removed once this queue has the edited copy."
        isRequired
      />
      <Field
        name="payload"
        label="Payload"
        value={payload}
        rows={10}
        hint={compression && `The text is compressed again with ${compression}.`}
      />
      <Check name="unchecked" label="Allow invalid JSON" />
      <Field name="encoding" label="Payload encoding" value={encoding} options={["string", "base64"]} />
      <Entries
        name="properties"
        label="Properties"
        keys={source.isServiceBus ? SERVICE_BUS_PROPERTIES : MESSAGE_PROPERTIES}
        value={properties}
      />
      <Entries
        name="headers"
        label={source.isServiceBus ? "Application properties" : "Headers"}
        value={headers}
        other={source.isServiceBus ? "property" : "header"}
      />
    </Confirm>
  );
}

interface Editable {
  readonly payload: string;
  readonly encoding: string;
  readonly compression?: CompressionFormat;
}

/** The body exactly as it is: as text if a text area can keep it, and otherwise in base64. */
function toEditable({ decoded, payload, payload_encoding: encoding }: Message): Editable {
  // JSON has fewer types than an AMQP 1.0 map or list, which is therefore edited in its encoding.
  if (decoded !== undefined && decoded.from !== "amqp-value" && fitsTextArea(decoded.text))
    return {
      payload: decoded.text,
      encoding: "string",
      ...(decoded.from !== "amqp-string" && { compression: decoded.from }),
    };
  if (encoding !== "string" || fitsTextArea(payload)) return { payload, encoding };
  return { payload: toBase64(new TextEncoder().encode(payload)), encoding: "base64" };
}

function without(fields: Fields, names: RegExp): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => !names.test(name)));
}

/** The changed and added values, and null for the removed ones. */
function patchOf(before: Fields, after: Fields): Fields {
  const removed = Object.keys(before).filter((name) => !Object.hasOwn(after, name));
  const changed = Object.entries(after).filter(
    ([name, value]) => JSON.stringify(value) !== JSON.stringify(before[name]),
  );
  return Object.fromEntries([...removed.map((name) => [name, null]), ...changed]);
}

/** @throws Error */
function checkJson(text: string): void {
  try {
    JSON.parse(text.replace(/^\uFEFF/, ""));
  } catch (error) {
    throw new Error(`The payload is not valid JSON (${(error as Error).message}). Correct it, or allow invalid JSON.`);
  }
}

/** Compresses the text, and resolves to the result in base64. */
async function compress(text: string, format: CompressionFormat): Promise<string> {
  const stream = new Blob([text]).stream().pipeThrough(new CompressionStream(format));
  return toBase64(new Uint8Array(await new Response(stream).arrayBuffer()));
}

function toBase64(bytes: Uint8Array): string {
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}
