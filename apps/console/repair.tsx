/** The dialog that edits a message and sends the edited copy back. Only what the user has changed is sent. */
import type { JSX } from "preact";
import { Action } from "./action.tsx";
import type { Message } from "./api.ts";
import { Field, type Form } from "./fields.tsx";
import { type Source, transfer } from "./move.tsx";

type Fields = Readonly<Record<string, unknown>>;

/** The broker writes these. */
const FIXED_HEADERS =
  /^(x-(death|deaths-since-move|(first|last)-death-(exchange|queue|reason))|DeadLetter(Reason|ErrorDescription))$/;
const FIXED_PROPERTIES = /^(headers|delivery_count|scheduled_enqueue_time)$/;
/** The start of an AMQP 1.0 body that is one string. */
const STRING_BODY = /^\0Sw(?:\xa1.|\xb1.{4})/s;

/** `message` has its whole payload. */
export function Repair({ message, source }: { readonly message: Message; readonly source: Source }): JSX.Element {
  const { sequence, death } = message;
  const properties = without(message.properties, FIXED_PROPERTIES);
  const headers = without((message.properties.headers ?? {}) as Fields, FIXED_HEADERS);
  const [payload, encoding] = editablePayload(message);
  const toRequest = (form: Form): object => {
    const edited = form.object("properties");
    if ("headers" in edited) throw new Error("Enter headers in their own field.");
    // A text area turns every line break into a line feed.
    const text = form.text("payload").replace(/\r\n?/g, "\n");
    const isSame = text === payload.replace(/\r\n?/g, "\n") && form.text("encoding") === encoding;
    const target = form.text("target");
    return {
      sequence,
      ...(!isSame && { payload: payload.includes("\r\n") ? text.replaceAll("\n", "\r\n") : text }),
      ...(!isSame && { payload_encoding: form.text("encoding") }),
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
      run={(form, running) => transfer(`${source.path}/repair`, toRequest(form), "Repaired", running)}
    >
      <Field name="payload" label="Payload" value={payload} rows={7} />
      <Field name="encoding" label="Payload encoding" value={encoding} options={["string", "base64"]} />
      <Field name="properties" label="Properties" value={JSON.stringify(properties, undefined, 2)} rows={4} />
      <Field
        name="headers"
        label={source.isServiceBus ? "Application properties" : "Headers"}
        value={JSON.stringify(headers, undefined, 2)}
        rows={4}
        hint="Those that you leave unchanged keep their types."
      />
      <Field
        name="target"
        label="Send to"
        value={death?.origin}
        hint="The original is removed once this queue has the edited copy."
        isRequired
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

/** An AMQP 1.0 string is browsed in its encoding, but edited as text. */
function editablePayload({ payload, payload_encoding: encoding, properties }: Message): readonly [string, string] {
  const bytes = encoding === "base64" && properties.type === "amqp-1.0" ? atob(payload) : "";
  const [head] = STRING_BODY.exec(bytes) ?? [];
  if (head === undefined) return [payload, encoding];
  const codes = Uint8Array.from(bytes, (character) => character.charCodeAt(0));
  const length = codes.subarray(4, head.length).reduce((sum, code) => 256 * sum + code, 0);
  return [new TextDecoder().decode(codes.subarray(head.length, head.length + length)), "string"];
}
