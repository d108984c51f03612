/** The Service Bus entities of a definitions file, under the key `servicebus_entities`, which RabbitMQ ignores. */

import { CORRELATION_FIELDS, type EntityDefinition, type EntityDefinitions, RIGHTS } from "@amqp/servicebus";
import * as v from "valibot";
import { flag, integer, oneOf, only, text } from "../input/fields.ts";
import type { Step } from "./step.ts";

const Value = v.union([
  text,
  v.number(),
  v.boolean(),
  only({ type: text, value: text, encoded: v.exactOptional(text) }),
]);
const Values = recordOf(Value, "an object of strings, numbers and booleans");
const Correlation = only({
  ...v.entriesFromList(
    CORRELATION_FIELDS.map(([, part]) => part),
    v.exactOptional(text),
  ),
  properties: v.exactOptional(Values),
});
const Rule = only({
  name: text,
  filter: v.union([text, Correlation], "SQL text, or the fields of a correlation filter"),
  action: v.exactOptional(text),
  ...v.entriesFromList(["filterParameters", "actionParameters"], v.exactOptional(Values)),
  createdAt: v.optional(integer(0), 0),
});
const Key = only({ name: text, rights: v.array(oneOf(...RIGHTS), "a list"), primaryKey: text, secondaryKey: text });

export const Entity = v.object({
  kind: oneOf("queue", "topic", "subscription"),
  path: text,
  properties: v.optional(recordOf(text, "an object of strings"), {}),
  rules: v.array(Rule, "a list"),
  authorizationRules: v.exactOptional(v.array(Key, "a list")),
  /** The entity has keys of its own, which the export has left out. */
  lacksKeys: v.exactOptional(flag),
});

export type FileEntity = EntityDefinition & { readonly lacksKeys?: boolean };

/** Returns the file's section, which is empty without entities, and notes on what it lacks. */
export async function exportEntities(
  serviceBus: EntityDefinitions | undefined,
  hasSecrets: boolean,
): Promise<{ readonly section: object; readonly notes: readonly string[] }> {
  const { entities: stored = [], ofClients = 0 } = (await serviceBus?.read()) ?? {};
  const entities = stored.map(({ authorizationRules: keys = [], ...entity }): FileEntity => {
    if (keys.length === 0) return entity;
    return hasSecrets ? { ...entity, authorizationRules: keys } : { ...entity, lacksKeys: true };
  });
  const notes = entities
    .filter(({ lacksKeys }) => lacksKeys)
    .map(({ path }) => `left out: the keys of the Service Bus entity ${path}; export with secrets`);
  if (ofClients > 0) notes.push(`left out: temporary Service Bus entities and JMS subscriptions (${ofClients})`);
  return { section: entities.length > 0 ? { servicebus_entities: entities } : {}, notes };
}

export async function planEntities(
  items: readonly FileEntity[],
  serviceBus: EntityDefinitions | undefined,
): Promise<{ readonly phases: readonly (readonly Step[])[]; readonly notes: readonly string[] }> {
  if (items.length === 0) return { phases: [], notes: [] };
  if (serviceBus === undefined)
    return { phases: [], notes: [`left out: Service Bus entities (${items.length}), which need AMQP_SERVICEBUS=1`] };
  const entities = items.map(({ lacksKeys: _, ...entity }) => entity);
  const states = await serviceBus.compare(entities);
  const [first, second, notes]: [Step[], Step[], string[]] = [[], [], []];
  for (const [index, entity] of entities.entries()) {
    const { kind, path, properties } = entity;
    const name = `Service Bus ${kind} ${path}`;
    const state = states[index] ?? "present";
    if (state === "different") notes.push(`left out: ${name}, because one with other settings or rules exists`);
    if (state === "new" && items[index]?.lacksKeys === true)
      notes.push(`left out: the keys of ${name}; export with secrets`);
    const needsOther = kind === "subscription" || properties.ForwardTo || properties.ForwardDeadLetteredMessagesTo;
    const run: Step["run"] = () => serviceBus.create(entity).then(() => undefined);
    (needsOther ? second : first).push({ name, details: "", state: state === "different" ? "present" : state, run });
  }
  return { phases: [first, second], notes };
}

/** `v.record` would drop the key `constructor`. */
function recordOf<T>(schema: v.GenericSchema<unknown, T>, expected: string): v.GenericSchema<Record<string, T>> {
  const isRecord = (all: unknown): boolean =>
    all instanceof Object && !Array.isArray(all) && Object.values(all).every((each) => v.is(schema, each));
  return v.custom<Record<string, T>>(isRecord, expected);
}
