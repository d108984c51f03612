/** The policies and virtual hosts of a definitions file, as changes to the settings of the RabbitMQ profile. */
import { isDeepStrictEqual } from "node:util";
import { checkSettingsChange } from "@amqp/core";
import type { SettingsChange } from "@amqp/core/ports";
import type { JsonObject, Management } from "@amqp/protocols";
import { fromVhostLimits, toVhostLimits } from "../vhosts/limits.ts";
import type { Definitions } from "./format.ts";
import { refusedStep, type Step } from "./step.ts";

type Settings = NonNullable<Management["settings"]>;
type Metadata = Settings["metadata"];

/** Reads a virtual host of the HTTP API or of a definitions file; returns the fault as a string. */
export function toMetadata(vhost: JsonObject): Metadata | string {
  const { description, tags, default_queue_type: type }: JsonObject = { ...(vhost.metadata as object), ...vhost };
  // RabbitMQ exports an unset type as the string "undefined".
  const isSet = type === "classic" || type === "quorum" || type === "stream";
  if (!isSet && type && type !== "undefined") return "default_queue_type must be classic, quorum or stream";
  const tagList = typeof tags === "string" ? tags.split(",").filter((tag) => tag !== "") : tags;
  return {
    ...(typeof description === "string" && { description }),
    ...(Array.isArray(tagList) && { tags: tagList.map(String) }),
    ...(isSet && { defaultQueueType: type }),
  };
}

export function fromMetadata(metadata: Metadata | undefined, isProtected = false): JsonObject {
  if (metadata === undefined) return {};
  const { description = "", tags = [], defaultQueueType = "classic" } = metadata;
  const fields = { description, tags, default_queue_type: defaultQueueType };
  return { ...fields, metadata: { ...fields, ...(isProtected && { protected_from_deletion: true }) } };
}

/** The file's metadata of a virtual host, or their fault. */
export function metadataIn({ vhosts, parameters }: Definitions, vhost: string): Metadata | string {
  const fields: JsonObject = vhosts.find(({ name }) => name === vhost) ?? {};
  const limits = parameters.filter((each) => each.component === "vhost-limits" && each.vhost === vhost);
  const parts = [toMetadata(fields), ...[fields.limits, ...limits.map(({ value }) => value)].map(toVhostLimits)];
  return parts.find((part) => typeof part === "string") ?? Object.assign({}, ...parts);
}

/** RabbitMQ writes this flag into a virtual host's metadata. */
export function protectsFromDeletion({ vhosts }: Definitions, vhost: string): boolean {
  const fields: JsonObject = vhosts.find(({ name }) => name === vhost) ?? {};
  return Object(fields.metadata).protected_from_deletion === true;
}

/** The changes that store the file's policies of a virtual host. */
export function policyChanges(definitions: Definitions, vhost: string): Extract<SettingsChange, { put: unknown }>[] {
  return (["policies", "operatorPolicies"] as const).flatMap((part) =>
    definitions[part].flatMap(({ vhost: own, ...put }) =>
      own === vhost ? { part, put, acceptsFederationKeys: true } : [],
    ),
  );
}

export function planSettings(
  definitions: Definitions,
  vhost: string,
  management: Management,
  settings: Settings,
  merge: Metadata | string,
): Step[] {
  const steps = policyChanges(definitions, vhost).map((change) => {
    const { part, put } = change;
    const isPresent = settings[part].some((policy) => isDeepStrictEqual(policy, put));
    const name = `${part === "policies" ? "policy" : "operator policy"} ${put.name} in vhost ${vhost}`;
    return {
      ...toStep(management, name, change, { isPresent }),
      details: `, ${JSON.stringify(put.definition)}`,
      replaces: settings[part].some((policy) => policy.name === put.name),
    };
  });
  const name = `properties of vhost ${vhost}`;
  if (typeof merge === "string") return [...steps, refusedStep(name, merge)];
  const shown = (metadata: Metadata): unknown => [fromMetadata(metadata), fromVhostLimits(metadata)];
  const isPresent = isDeepStrictEqual(shown({ ...settings.metadata, ...merge }), shown(settings.metadata));
  if (isPresent) return steps;
  const replaces = !isDeepStrictEqual(shown(settings.metadata), shown({}));
  return [...steps, { ...toStep(management, name, { part: "metadata", merge }, { isPresent }), replaces }];
}

export function toStep(
  management: Management,
  name: string,
  change: SettingsChange,
  { isPresent }: { isPresent: boolean },
): Step {
  const refused = checkSettingsChange(change)?.text;
  const state = refused !== undefined ? { refused } : isPresent ? "present" : "new";
  return { name, details: "", state, run: () => management.changeSettings(change) };
}
