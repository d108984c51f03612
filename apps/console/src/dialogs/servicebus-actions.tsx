/** The dialogs that create and edit Service Bus entities and rules, and send messages. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type Entity, type EntityDetails, get, pathOf, type Rule, send } from "../api/api.ts";
import { checkInstance, checkUnchanged, find } from "../api/changes.ts";
import { Action } from "./action.tsx";
import { Confirm } from "./confirm.tsx";
import { Entries } from "./entries.tsx";
import { Check, Field, type Form, Variant } from "./fields.tsx";
import { CORRELATION_FIELDS, ENTITY_PROPERTIES, type Keys, SEND_PROPERTIES } from "./keys.ts";
import { entityNamed } from "./owners.ts";
import { entityEditStake, ruleStake } from "./stakes/servicebus.ts";

/** The longest time span of .NET. */
const NEVER = "P10675199DT2H48M5.4775807S";
const NO_FILTER = "none: every message";
const MAY_BE_NEVER: readonly string[] = ["DefaultMessageTimeToLive", "AutoDeleteOnIdle"];

export function describeProperty(value: string): string {
  return value.startsWith("P10675199D") ? "never" : value;
}

/** The entity's properties that differ from those that the form began with. */
function readProperties(form: Form, shown: Readonly<Record<string, unknown>> = {}): Record<string, unknown> {
  const changed = Object.entries(form.object("properties")).filter(([key, value]) => value !== shown[key]);
  return Object.fromEntries(
    changed.map(([key, value]) => [key, value === "never" && MAY_BE_NEVER.includes(key) ? NEVER : value]),
  );
}

/** Creates a queue or topic, or a subscription of `topic`. */
export function CreateEntity({ topic }: { readonly topic?: string }): JSX.Element {
  const title = topic === undefined ? "New queue or topic" : "New subscription";
  return (
    <Action
      label={title}
      title={title}
      verb="Create"
      owners={topic === undefined ? [] : [entityNamed(topic, "topic")]}
      isPrimary
      tag="administrator"
      run={async (form) => {
        const name = topic === undefined ? form.text("name") : `${topic}/Subscriptions/${form.text("name")}`;
        const kind = form.text("kind") || "subscription";
        const rule = topic === undefined || form.text("filter_kind") === NO_FILTER ? {} : { filter: readFilter(form) };
        await send("PUT", pathOf("servicebus", name), { kind, properties: readProperties(form), ...rule });
        return `Created ${name}.`;
      }}
    >
      <Field name="name" label="Name" isRequired />
      {topic !== undefined && <FilterFields />}
      <EntityFields isSubscription={topic !== undefined} />
    </Action>
  );
}

function EntityFields({ isSubscription }: { readonly isSubscription: boolean }): JSX.Element {
  const [kind, setKind] = useState(isSubscription ? "subscription" : "queue");
  return (
    <>
      {!isSubscription && <Field name="kind" label="Kind" options={["queue", "topic"]} onChoice={setKind} />}
      {(isSubscription ? (["subscription"] as const) : (["queue", "topic"] as const)).map((each) => (
        <Variant key={each} isChosen={each === kind}>
          <Entries name="properties" label="Properties" keys={ENTITY_PROPERTIES[each]} />
        </Variant>
      ))}
    </>
  );
}

export function EditEntity({ entity }: { readonly entity: EntityDetails }): JSX.Element {
  const { name, kind, properties } = entity;
  // Whether an entity requires sessions or duplicate detection cannot change.
  const keys = Object.entries(ENTITY_PROPERTIES[kind]).filter(([key]) => !key.startsWith("Requires"));
  const shown = Object.fromEntries(
    keys.flatMap(([key, { type }]): [string, unknown][] => {
      const text = properties[key];
      if (text === undefined) return [];
      if (type === "boolean") return [[key, text.toLowerCase() === "true"]];
      return [[key, type === "number" ? Number(text) : describeProperty(text)]];
    }),
  );
  return (
    <Confirm
      label="Edit"
      heading="Edit"
      what={`the ${kind} ${name}`}
      stake={async (form) => entityEditStake(name, readProperties(form, shown))}
      check={() => checkInstance(`the ${kind} ${name}`, pathOf("servicebus", name), entity)}
      verb="Save"
      tag="administrator"
      run={async (form) => {
        const edited = readProperties(form, shown);
        // Only the edited properties are sent, so changes of the others do not matter.
        const touched = (of: Entity | undefined) =>
          of && [of.kind, ...Object.keys(edited).map((key) => of.properties[key])];
        checkUnchanged(`${kind} ${name}`, touched(entity), touched(await find<Entity>(pathOf("servicebus", name))));
        await send("PUT", pathOf("servicebus", name), { properties: edited });
        return `Saved ${name}.`;
      }}
    >
      <Entries name="properties" label="Properties" keys={Object.fromEntries(keys)} value={shown} keepsEntries />
    </Confirm>
  );
}

interface EditRuleProps {
  readonly subscription: string;
  readonly rule?: Rule;
  /** Rejects if another subscription has taken the name of the one that the page has shown. */
  readonly check: () => Promise<void>;
}

export function EditRule({ subscription, rule, check }: EditRuleProps): JSX.Element {
  const title = rule === undefined ? "New rule" : `Edit the rule ${rule.name}`;
  return (
    <Confirm
      label={rule === undefined ? title : "Edit"}
      name={title}
      heading={rule === undefined ? "New" : "Edit"}
      what={`${rule === undefined ? "rule" : `the rule ${rule.name}`} of ${subscription}`}
      stake={() => ruleStake(subscription, rule?.name ?? "", /* isDeletion */ false)}
      check={check}
      verb="Save"
      tag="administrator"
      run={async (form) => {
        const { rules } = await get<Entity>(pathOf("servicebus", subscription));
        // Service Bus ignores the case of names.
        const present = rules.find(({ name }) => name.toLowerCase() === form.text("name").toLowerCase());
        checkUnchanged(`rule ${present?.name ?? form.text("name")}`, rule, present);
        const body = { filter: readFilter(form), action: form.text("action") };
        await send("PUT", pathOf("servicebus", subscription, "rules", form.text("name")), body);
        return `Saved the rule ${form.text("name")}.`;
      }}
    >
      <Field name="name" label="Name" value={rule?.name} isRequired isFixed={rule !== undefined} />
      <FilterFields filter={rule?.filter ?? ""} />
      <Field
        name="action"
        label="SQL action"
        rows={2}
        value={rule?.action}
        hint="Optional, such as SET priority = 'high'"
      />
    </Confirm>
  );
}

/** Reads {@link FilterFields}. @throws Error */
function readFilter(form: Form): string | object {
  if (form.text("filter_kind") === "SQL") return form.text("filter");
  return { ...form.object("fields"), properties: form.object("headers") };
}

/** Without a filter to begin with, the user may also choose none. */
function FilterFields({ filter }: Partial<Pick<Rule, "filter">>): JSX.Element {
  const isSql = typeof filter === "string";
  const first = filter === undefined ? NO_FILTER : isSql ? "SQL" : "correlation";
  const [kind, setKind] = useState<string>(first);
  const { properties, ...fields }: { properties?: object } = isSql ? {} : (filter ?? {});
  return (
    <>
      <Field
        name="filter_kind"
        label="Kind of filter"
        value={first}
        options={["SQL", "correlation"]}
        onChoice={setKind}
      />
      <Variant isChosen={kind === "SQL"}>
        <Field
          name="filter"
          label="SQL filter"
          rows={2}
          value={isSql ? filter : ""}
          hint="For example, amount > 100"
          isRequired
        />
      </Variant>
      <Variant isChosen={kind === "correlation"}>
        <Entries name="fields" label="Properties that must be equal" keys={CORRELATION_FIELDS} value={fields} />
        <Entries name="headers" label="Application properties that must be equal" value={properties} other="property" />
      </Variant>
    </>
  );
}

export function MessageProperties({ keys }: { readonly keys: Keys }): JSX.Element {
  return (
    <>
      <Entries name="properties" label="Properties" keys={keys} />
      <Entries name="headers" label="Application properties" other="property" />
    </>
  );
}

/** Reads {@link MessageProperties}. @throws Error */
export function readMessageProperties(form: Form): object {
  return { ...form.object("properties"), headers: form.object("headers") };
}

export function Send({ name }: { readonly name: string }): JSX.Element {
  return (
    <Action
      label="Send"
      isPrimary
      title={`Send to ${name}`}
      verb="Send"
      owners={[entityNamed(name)]}
      tag="administrator"
      run={async (form) => {
        const answer = await send("POST", pathOf("servicebus", name, "send"), {
          properties: readMessageProperties(form),
          payload: form.text("payload"),
          payload_encoding: form.flag("base64") ? "base64" : "string",
        });
        const { result } = (await answer.json()) as { readonly result: string };
        if (result === "unmatched") return "Not stored: no subscription takes the message.";
        return result === "duplicate" ? "Not stored: duplicate detection has seen its id." : "Sent the message.";
      }}
    >
      <Field name="payload" label="Payload" rows={5} />
      <Check name="base64" label="Decode from base64" />
      <MessageProperties keys={SEND_PROPERTIES} />
    </Action>
  );
}
