/** The parameters of a definitions file. Each is imported or refused, unless it is inert or its password is masked. */
import { isDeepStrictEqual } from "node:util";
import type { Management } from "@amqp/protocols";
import { MaskedPassword } from "../shovels/definition.ts";
import {
  describeEnds,
  NEEDS_OWN_USERS,
  NEEDS_PROFILE,
  type Parameter,
  SHOVEL,
  toShovelParameter,
} from "../shovels/store.ts";
import { InvalidShovel } from "../shovels/uri.ts";
import type { Definitions, ParameterDefinition } from "./format.ts";
import { toStep } from "./settings.ts";
import { refusedStep, type Step } from "./step.ts";

export const NO_FEDERATION = "federation is not available: use a shovel";
/** These global parameters describe the broker that wrote the file. */
const OWN_GLOBALS = ["internal_cluster_id", "cluster_tags"];

export function isFederationKey(key: string): boolean {
  return key === "federation-upstream" || key === "federation-upstream-set";
}

/** `root` is the virtual host `/`. */
export function planParameters(
  definitions: Definitions,
  root: Management | undefined,
  hasShovels: boolean,
): { readonly steps: readonly Step[]; readonly notes: readonly string[] } {
  const steps: Step[] = [];
  const notes: string[] = [];
  for (const parameter of definitions.parameters) {
    const { component, vhost } = parameter;
    const name = `${component} ${parameter.name} in vhost ${vhost}`;
    if (component === SHOVEL) {
      const step = hasShovels ? planShovel(name, parameter, root) : refusedStep(name, NEEDS_OWN_USERS);
      if (step !== undefined) steps.push(step);
      else notes.push(`left out: ${name}, because its password is masked: write the real one, or export with secrets`);
    } else if (component === "federation-upstream" && isUsed(parameter, definitions))
      steps.push({ ...refusedStep(name, NO_FEDERATION), isFederation: true });
    else if (component !== "vhost-limits") notes.push(`left out: ${name}, which the gateway does not use`);
  }
  for (const { name, value = null } of definitions.global_parameters) {
    if (OWN_GLOBALS.includes(name)) continue;
    if (root?.settings !== undefined)
      steps.push(toParameterStep(root, `global parameter ${name}`, { component: "", vhost: "", name, value }));
    else if (name !== "cluster_name") notes.push(`left out: global parameter ${name}`);
  }
  return { steps, notes };
}

/** Plans the import of a shovel. Undefined if the file has a masked password that no stored shovel supplies. */
function planShovel(
  label: string,
  { vhost, name, value }: ParameterDefinition,
  root: Management | undefined,
): Step | undefined {
  if (root?.settings === undefined) return refusedStep(label, NEEDS_PROFILE);
  try {
    return { ...toParameterStep(root, label, toShovelParameter(root, vhost, name, value)), audit: describeEnds(value) };
  } catch (error) {
    if (error instanceof MaskedPassword) return undefined;
    if (error instanceof InvalidShovel) return refusedStep(label, error.message);
    throw error;
  }
}

function toParameterStep(root: Management, name: string, set: Parameter): Step {
  const stored = root.settings?.parameters?.find(
    (each) => each.component === set.component && each.vhost === set.vhost && each.name === set.name,
  );
  const step = toStep(root, name, { part: "parameters", set }, { isPresent: isDeepStrictEqual(stored, set) });
  return { ...step, replaces: stored !== undefined };
}

/** Any set of upstreams counts as containing this one. */
function isUsed({ vhost, name }: ParameterDefinition, { policies }: Definitions): boolean {
  return policies.some(
    ({ vhost: own, definition }) =>
      own === vhost && (definition["federation-upstream"] === name || "federation-upstream-set" in definition),
  );
}
