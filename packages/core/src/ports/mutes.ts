/** Muted health warnings. They are stored as parameters of their virtual host, which earlier releases keep and ignore. */
import type { Settings } from "@amqp/topology";
import type { SettingsChange } from "./settings-change.ts";

const COMPONENT = "muted-warning";
/** Earlier releases delete a mute of the first component if it names no object. */
const PATTERN_COMPONENT = "muted-warning-pattern";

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
  const key = { component, vhost: "", name: `${mute.kind} ${mute.type} ${mute.id} ${mute.name}` };
  return action === "set" ? { part: "parameters", set: { ...key, value: mute } } : { part: "parameters", clear: key };
}
