/** The changes that an administrator can make to the settings of a virtual host. */
import type { Parameter, Policy, VirtualHostMetadata } from "@amqp/topology";

/** Operator policies cap what arguments and ordinary policies ask for. */
export type PolicyKind = "policies" | "operatorPolicies";

/** One change to the settings of a virtual host. `vhosts` and `parameters` are parts of the settings of `/`. */
export type SettingsChange =
  | { readonly part: PolicyKind; readonly put: Policy; readonly acceptsFederationKeys?: boolean }
  | { readonly part: "parameters"; readonly set: Parameter }
  | { readonly part: "parameters"; readonly clear: Pick<Parameter, "component" | "vhost" | "name"> }
  | { readonly part: PolicyKind | "vhosts"; readonly remove: string }
  | { readonly part: "vhosts"; readonly add: string }
  | { readonly part: "metadata"; readonly merge: VirtualHostMetadata };
