/** A virtual host's protection from deletion, which is stored as a parameter of `/`. */
import type { Management, SettingsChange } from "@amqp/broker/internal";

const COMPONENT = "deletion-protection";

export function isProtected({ settings }: Management, name: string): boolean {
  return settings?.parameters?.some(({ component, vhost }) => component === COMPONENT && vhost === name) === true;
}

export function protection(vhost: string, isOn: boolean): SettingsChange {
  const key = { component: COMPONENT, vhost, name: COMPONENT };
  return isOn ? { part: "parameters", set: { ...key, value: true } } : { part: "parameters", clear: key };
}
