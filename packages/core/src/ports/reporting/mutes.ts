/** Muted health warnings. They are stored as parameters of their virtual host. */
import { createHash } from "node:crypto";
import type { Settings } from "@amqp/topology";
import type { SettingsChange } from "../settings-change.ts";

const COMPONENT = "muted-warning";
/** A mute for a pattern of names is stored under a component of its own. */
const PATTERN_COMPONENT = "muted-warning-pattern";
const MAX_PARAMETER_NAME_BYTES = 255;

/** One kind of health warning that is muted, or has a longer period, for one object or for all that match a pattern. */
export interface Mute {
  readonly kind: string;
  readonly type: "queue" | "exchange" | "entity" | "client";
  readonly name: string;
  /** The name is a regular expression. Such a mute outlasts its objects. */
  readonly isPattern?: true;
  /** Tells the object from a later one of the same name. */
  readonly id: number;
  /** How long the condition must last before it is a warning. Without it, it never is one. */
  readonly afterMs?: number | undefined;
}

/** Lists the stored mutes, including those whose object was just deleted. */
export function mutesIn({ parameters = [] }: Pick<Settings, "parameters">): readonly Mute[] {
  return parameters.flatMap(({ component, value }) =>
    [COMPONENT, PATTERN_COMPONENT].includes(component) ? (value as Mute) : [],
  );
}

/** Returns the change that stores or removes a mute. */
export function muteChange(action: "set" | "clear", mute: Mute): SettingsChange {
  const component = mute.isPattern ? PATTERN_COMPONENT : COMPONENT;
  const key = { component, vhost: "", name: parameterName(mute) };
  return action === "set" ? { part: "parameters", set: { ...key, value: mute } } : { part: "parameters", clear: key };
}

/** A digest replaces an object's name that does not fit into the name of a parameter. */
function parameterName({ kind, type, id, name }: Mute): string {
  const plain = `${kind} ${type} ${id} ${name}`;
  if (Buffer.byteLength(plain) <= MAX_PARAMETER_NAME_BYTES && !/\p{Cc}/u.test(name)) return plain;
  return `${kind} ${type} ${id}:${createHash("sha256").update(name).digest("base64url")}`;
}
