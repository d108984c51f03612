/** The dialogs that declare queues and exchanges, bind them, and publish. */

import type { JSX } from "preact";
import { type Binding, pathOf, send } from "../api/api.ts";
import { checkUnchanged, find, findIn } from "../api/changes.ts";
import { json } from "../words.ts";
import { Action } from "./action.tsx";
import { Confirm } from "./confirm.tsx";
import { Entries } from "./entries.tsx";
import { Check, Field } from "./fields.tsx";
import { BINDING_ARGUMENTS, EXCHANGE_ARGUMENTS, MESSAGE_PROPERTIES, QUEUE_ARGUMENTS } from "./keys.ts";
import { declaredAs, type Owner, vhostNamed } from "./owners.ts";
import { bindingStake } from "./stakes/topology.ts";

const EXCHANGE_TYPES = ["direct", "topic", "fanout", "headers", "x-consistent-hash", "x-delayed-message"];

export function DeclareQueue({ vhost }: { readonly vhost: string }): JSX.Element {
  return (
    <Action
      label="New queue"
      isPrimary
      title="Declare a queue"
      verb="Declare"
      owners={[vhostNamed(vhost)]}
      needs={[[vhost, "configure"]]}
      run={async (form) => {
        const type = form.text("type") === "default" ? {} : { "x-queue-type": form.text("type") };
        const path = pathOf("queues", vhost, form.text("name"));
        checkUnchanged(`queue ${form.text("name")}`, undefined, await find(path));
        await send("PUT", path, {
          durable: form.flag("durable"),
          auto_delete: form.flag("auto_delete"),
          arguments: { ...type, ...form.object("arguments") },
        });
        return `Declared the queue ${form.text("name")}.`;
      }}
    >
      <Field name="name" label="Name" isRequired />
      <Field name="type" label="Type" options={["default", "classic", "quorum", "stream"]} />
      <Check name="durable" label="Durable" isOn />
      <Check name="auto_delete" label="Auto-delete when the last consumer leaves" />
      <Entries name="arguments" label="Arguments" keys={QUEUE_ARGUMENTS} other="argument" />
    </Action>
  );
}

export function DeclareExchange({ vhost }: { readonly vhost: string }): JSX.Element {
  return (
    <Action
      label="New exchange"
      isPrimary
      title="Declare an exchange"
      verb="Declare"
      owners={[vhostNamed(vhost)]}
      needs={[[vhost, "configure"]]}
      run={async (form) => {
        const path = pathOf("exchanges", vhost, form.text("name"));
        checkUnchanged(`exchange ${form.text("name")}`, undefined, await find(path));
        await send("PUT", path, {
          type: form.text("type"),
          durable: form.flag("durable"),
          auto_delete: form.flag("auto_delete"),
          internal: form.flag("internal"),
          arguments: form.object("arguments"),
        });
        return `Declared the exchange ${form.text("name")}.`;
      }}
    >
      <Field name="name" label="Name" isRequired />
      <Field name="type" label="Type" options={EXCHANGE_TYPES} />
      <Check name="durable" label="Durable" isOn />
      <Check name="auto_delete" label="Auto-delete when the last binding is removed" />
      <Check name="internal" label="Internal" />
      <Entries name="arguments" label="Arguments" keys={EXCHANGE_ARGUMENTS} other="argument" />
    </Action>
  );
}

/** The queue if there is one, and otherwise the exchange. */
function endOf(vhost: string, exchange: string, queue: string | undefined): Owner {
  return queue === undefined ? declaredAs("exchange", vhost, exchange) : declaredAs("queue", vhost, queue);
}

/** One end of the binding is given, and the dialog asks for the other. */
export function Bind({ vhost, source, queue }: { vhost: string; source?: string; queue?: string }): JSX.Element {
  return (
    <Action
      label="Add binding"
      title={queue === undefined ? `Bind to the exchange ${source}` : `Bind the queue ${queue}`}
      verb="Bind"
      owners={[endOf(vhost, source ?? "", queue)]}
      needs={[
        [vhost, "write", queue],
        [vhost, "read", source],
      ]}
      run={async (form) => {
        const kind = form.text("kind") === "exchange" ? "e" : "q";
        const path = pathOf("bindings", vhost, "e", source ?? form.text("other"), kind, queue ?? form.text("other"));
        const binding = { routing_key: form.text("key"), arguments: form.object("arguments") };
        // If an end is missing, the refusal of the binding names it.
        checkUnchanged("binding", undefined, await findIn(path, binding).catch(() => undefined));
        await send("POST", path, binding);
        return "Added the binding.";
      }}
    >
      {queue === undefined && <Field name="kind" label="Kind" options={["queue", "exchange"]} />}
      <Field name="other" label={queue === undefined ? "Destination" : "Exchange"} isRequired />
      <Field name="key" label="Binding key" />
      <Entries name="arguments" label="Arguments" keys={BINDING_ARGUMENTS} other="argument" />
    </Action>
  );
}

export function Unbind({ vhost, binding }: { readonly vhost: string; readonly binding: Binding }): JSX.Element | null {
  const { source, destination, destination_type: type, routing_key: key, properties_key: id } = binding;
  if (source === "") return null;
  // A binding has no instance of its own, so the dialog watches those of its ends.
  const ends = [declaredAs("exchange", vhost, source), declaredAs(type, vhost, destination)];
  // Several bindings of a headers exchange can differ only in their arguments.
  const args = json(binding.arguments) && ` with the arguments ${json(binding.arguments)}`;
  return (
    <Confirm
      label="Unbind"
      name={`Unbind ${destination} from ${source} for the key ${key}${args}`}
      what={`${destination} from ${source}`}
      stake={() => bindingStake(vhost, binding)}
      owners={ends}
      verb="Unbind"
      needs={[
        [vhost, "write", destination],
        [vhost, "read", source],
      ]}
      isDestructive
      run={async () => {
        await send("DELETE", pathOf("bindings", vhost, "e", source, type.charAt(0), destination, id));
        return "Removed the binding.";
      }}
    >
      <p>
        The {type} will no longer receive messages through the binding key “{key}”{args}.
      </p>
    </Confirm>
  );
}

/** To an exchange, or through the default exchange to a queue. */
export function Publish({ vhost, exchange, queue }: { vhost: string; exchange: string; queue?: string }): JSX.Element {
  return (
    <Action
      label="Publish"
      isPrimary
      title={`Publish to ${queue ?? exchange}`}
      verb="Publish"
      owners={[endOf(vhost, exchange, queue)]}
      needs={[[vhost, "write", exchange]]}
      run={async (form) => {
        const [headers, properties] = [form.object("headers"), form.object("properties")];
        if ("headers" in properties) throw new Error("Enter headers in their own fields.");
        const hasHeaders = Object.keys(headers).length > 0;
        const response = await send("POST", pathOf("exchanges", vhost, exchange, "publish"), {
          routing_key: queue ?? form.text("key"),
          properties: { delivery_mode: 2, ...(hasHeaders && { headers }), ...properties },
          payload: form.text("payload"),
          payload_encoding: form.flag("base64") ? "base64" : "string",
        });
        const { routed } = (await response.json()) as { readonly routed: boolean };
        if (!routed) throw new Error("The message was not routed to any queue.");
        return "Published the message.";
      }}
    >
      {queue === undefined && <Field name="key" label="Routing key" />}
      <Field name="payload" label="Payload" rows={5} />
      <Check name="base64" label="Decode from base64" />
      <Entries name="properties" label="Properties" keys={MESSAGE_PROPERTIES} other="property" />
      <Entries name="headers" label="Headers" other="header" />
    </Action>
  );
}
