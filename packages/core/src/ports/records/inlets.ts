/**
 * The guard of an inlet keeps policies, deletions and the default exchange away from the inlet's queue and exchange.
 * It is a parameter of its virtual host.
 *
 * A guard names its queue's id, so one that has outlived its queue does not apply to a later queue.
 */
import type { Settings, Topology } from "@amqp/topology";
import { toName, toWord } from "@amqp/translator";
import type { SettingsChange } from "../settings-change.ts";

const COMPONENT = "nats-inlet";

/** The stored guard of an inlet. */
export interface InletGuard {
  readonly queueId: number;
  /** The exchange that routes the inlet's messages. */
  readonly exchange: string;
  /** The inlet is being deleted, so only its queue is guarded. */
  readonly isClosed?: boolean;
}

const guardsBySettings: WeakMap<Settings, ReadonlyMap<string, InletGuard>> = new WeakMap();

/** Returns the stored guards by the names of their inlets, including those whose queue is gone. */
export function inletGuardsIn(settings: Settings): ReadonlyMap<string, InletGuard> {
  let guards = guardsBySettings.get(settings);
  if (guards === undefined) {
    const parameters = settings.parameters?.filter(({ component }) => component === COMPONENT) ?? [];
    guards = new Map(parameters.map(({ name, value }) => [name, Object(value)]));
    guardsBySettings.set(settings, guards);
  }
  return guards;
}

/** Returns the guard of the queue with this name, if the queue belongs to an inlet. */
export function inletGuardOf(topology: Topology, name: string): InletGuard | undefined {
  const guards = inletGuardsIn(topology.settings());
  const guard = guards.size === 0 ? undefined : guards.get(name);
  return guard !== undefined && guard.queueId === topology.queue(toWord("queue", name))?.id ? guard : undefined;
}

/** Returns the settings for the queue or exchange with this word. An inlet takes only a policy with its exact name. */
export function settingsFor(topology: Topology, word: string, settings: Settings = topology.settings()): Settings {
  const name = toName(word);
  if (inletGuardOf(topology, name) === undefined) return settings;
  const namesInlet = ({ pattern }: { readonly pattern: string }): boolean =>
    pattern.replace(/\\(.)/g, "$1") === `^${name}$`;
  return {
    ...settings,
    policies: settings.policies.filter(namesInlet),
    operatorPolicies: settings.operatorPolicies.filter(namesInlet),
  };
}

/** Returns the change that stores a guard or, without one, removes it. */
export function inletGuardChange(name: string, value?: InletGuard): SettingsChange {
  const key = { component: COMPONENT, vhost: "", name };
  return value === undefined ? { part: "parameters", clear: key } : { part: "parameters", set: { ...key, value } };
}
