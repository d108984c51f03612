/** The dialog that edits a message and sends the edited copy back. Only what the user has changed is sent. */
import type { JSX } from "preact";
import type { Message } from "../api/api.ts";
import { formatJson } from "../format-json.ts";
import { Action } from "./action.tsx";
import { Entries } from "./entries.tsx";
import { Check, Field, type Form } from "./fields.tsx";
import { MESSAGE_PROPERTIES, SERVICE_BUS_PROPERTIES } from "./keys.ts";
import { type Source, transfer } from "./move.tsx";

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
  // JSON has fewer types than an AMQP 1.0 map or list, which is therefore edited in its encoding.
  const decoded = message.decoded?.from === "amqp-value" ? undefined : message.decoded;
  const [body, encoding] =
    decoded === undefined ? [message.payload, message.payload_encoding] : [decoded.text, "string"];
  const json = encoding === "string" && /^\s*[[{]/.test(body) ? formatJson(body) : undefined;
  const payload = json ?? body;
  const compression = decoded?.from === "gzip" || decoded?.from === "deflate" ? decoded.from : undefined;
  const toRequest = async (form: Form): Promise<object> => {
    const edited = form.object("properties");
    if ("headers" in edited) throw new Error("Enter headers in their own fields.");
    // A text area turns every line break into a line feed.
    const text = form.text("payload").replace(/\r\n?/g, "\n");
    const isText = form.text("encoding") === "string";
    const isJson = json !== undefined || /[/+]json\s*(;|$)/i.test(String(edited.content_type));
    if (isText && isJson && !form.flag("unchecked")) checkJson(text);
    const isSame = text === payload.replace(/\r\n?/g, "\n") && form.text("encoding") === encoding;
    const written = body.includes("\r\n") ? text.replaceAll("\n", "\r\n") : text;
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
    <Action
      label="Edit and send"
      name={`Edit and send message ${sequence}`}
      title={`Edit message ${sequence}`}
      verb="Send"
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
    </Action>
  );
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
    JSON.parse(text);
  } catch (error) {
    throw new Error(`The payload is not valid JSON (${(error as Error).message}). Correct it, or allow invalid JSON.`);
  }
}

/** Compresses the text, and resolves to the result in base64. */
async function compress(text: string, format: CompressionFormat): Promise<string> {
  const stream = new Blob([text]).stream().pipeThrough(new CompressionStream(format));
  const bytes = new Uint8Array(await new Response(stream).arrayBuffer());
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}
