/** Tells a virtual host from an earlier one of its name, by a mark in its record, which outlasts a deletion. */

import type { SettingsChange } from "@amqp/core/ports";
import type { Management } from "@amqp/protocols";

const MARK = { component: "deletions", vhost: "", name: "count" } as const;

/** How often the virtual host was deleted. */
export function instanceOf({ settings }: Management): number {
  return Number(settings?.parameters?.find(({ component }) => component === MARK.component)?.value ?? 0);
}

export function nextInstance(management: Management): SettingsChange {
  return { part: "parameters", set: { ...MARK, value: instanceOf(management) + 1 } };
}
