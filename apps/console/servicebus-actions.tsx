/** The dialogs that create and edit Service Bus entities and rules, and send messages. */
import type { JSX } from "preact";
import { Action } from "./action.tsx";
import { type Entity, get, pathOf, type Rule, send } from "./api.ts";
import { Check, Field } from "./fields.tsx";

export const PROPERTIES_HINT = 'JSON, such as {"subject": "paid", "session_id": "a", "headers": {"amount": 120}}';

/** Creates a queue or topic, or a subscription of `topic`. */
export function CreateEntity({ topic }: { readonly topic?: string }): JSX.Element {
  const title = topic === undefined ? "New queue or topic" : "New subscription";
  return (
    <Action
      label={title}
      title={title}
      verb="Create"
      tag="administrator"
      run={async (form) => {
        const name = topic === undefined ? form.text("name") : `${topic}/Subscriptions/${form.text("name")}`;
        const kind = form.text("kind") || "subscription";
        await send("PUT", pathOf("servicebus", name), { kind, properties: form.object("properties") });
        return `Created ${name}.`;
      }}
    >
      <Field name="name" label="Name" isRequired />
      {topic === undefined && <Field name="kind" label="Kind" options={["queue", "topic"]} />}
      <Field
        name="properties"
        label="Properties"
        rows={3}
        hint='JSON, such as {"MaxDeliveryCount": 5, "RequiresSession": true}'
      />
    </Action>
  );
}

export function EditEntity({ entity: { name, properties } }: { readonly entity: Entity }): JSX.Element {
  return (
    <Action
      label="Edit"
      title={`Edit ${name}`}
      verb="Save"
      tag="administrator"
      run={async (form) => {
        await send("PUT", pathOf("servicebus", name), { properties: form.object("properties") });
        return `Saved ${name}.`;
      }}
    >
      <Field name="properties" label="Properties" rows={14} value={JSON.stringify(properties, undefined, 2)} />
    </Action>
  );
}

export function EditRule({ subscription, rule }: { readonly subscription: string; readonly rule?: Rule }): JSX.Element {
  const title = rule === undefined ? "New rule" : `Edit the rule ${rule.name}`;
  return (
    <Action
      label={rule === undefined ? title : "Edit"}
      name={title}
      title={title}
      verb="Save"
      tag="administrator"
      run={async (form) => {
        const { rules } = await get<Entity>(pathOf("servicebus", subscription));
        if (rule === undefined && rules.some(({ name }) => name === form.text("name")))
          throw new Error(`The rule ${form.text("name")} already exists: edit it, or choose another name.`);
        const body = { filter: form.text("filter"), action: form.text("action") };
        await send("PUT", pathOf("servicebus", subscription, "rules", form.text("name")), body);
        return `Saved the rule ${form.text("name")}.`;
      }}
    >
      <Field name="name" label="Name" value={rule?.name} isRequired isFixed={rule !== undefined} />
      <Field
        name="filter"
        label="SQL filter"
        rows={2}
        value={rule && String(rule.filter)}
        hint="amount > 100"
        isRequired
      />
      <Field name="action" label="SQL action" rows={2} value={rule?.action} hint="SET priority = 'high'" />
    </Action>
  );
}

export function Send({ name }: { readonly name: string }): JSX.Element {
  return (
    <Action
      label="Send"
      title={`Send to ${name}`}
      verb="Send"
      tag="administrator"
      run={async (form) => {
        await send("POST", pathOf("servicebus", name, "send"), {
          properties: form.object("properties"),
          payload: form.text("payload"),
          payload_encoding: form.flag("base64") ? "base64" : "string",
        });
        return "Sent the message.";
      }}
    >
      <Field name="payload" label="Payload" rows={5} />
      <Check name="base64" label="Decode it from base64" />
      <Field name="properties" label="Properties" rows={3} hint={PROPERTIES_HINT} />
    </Action>
  );
}
