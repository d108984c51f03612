/**
 * A virtual host's flags, which are stored as parameters of `/`. `tracing` is only reported back: nothing is traced.
 */

import type { SettingsChange } from "@amqp/core/ports";
import type { Management } from "@amqp/protocols";

type VhostFlag = "deletion-protection" | "tracing";

export function hasFlag({ settings }: Management, name: string, flag: VhostFlag): boolean {
  return settings?.parameters?.some(({ component, vhost }) => component === flag && vhost === name) === true;
}

export function flagChange(vhost: string, flag: VhostFlag, isOn: boolean): SettingsChange {
  const key = { component: flag, vhost, name: flag };
  return isOn ? { part: "parameters", set: { ...key, value: true } } : { part: "parameters", clear: key };
}
