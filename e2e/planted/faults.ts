// All planted faults, and the environment that plants one of them.
import { ACCESS_FAULTS } from "./access.ts";
import { CLUSTER_FAULTS } from "./clusters.ts";
import type { Fault, Faults } from "./fault.ts";
import { NAME_FAULTS } from "./names.ts";
import { OPERATOR_FAULTS } from "./operators.ts";
import { RABBITMQ_FAULTS } from "./rabbitmq.ts";
import { REPAIRED_FAULTS } from "./repairs.ts";
import { SHOVEL_FAULTS } from "./shovels.ts";
import { STORAGE_FAULTS } from "./storage.ts";
import { SYNC_FAULTS } from "./syncing.ts";

export const ROOT: URL = new URL("../../", import.meta.url);

export const FAULTS: Faults = {
  ...ACCESS_FAULTS,
  ...SYNC_FAULTS,
  ...CLUSTER_FAULTS,
  ...OPERATOR_FAULTS,
  ...NAME_FAULTS,
  ...SHOVEL_FAULTS,
  ...RABBITMQ_FAULTS,
  ...REPAIRED_FAULTS,
  ...STORAGE_FAULTS,
};

/**
 * Returns an environment in which each Node.js process runs the product from its sources, with the named fault if there
 * is one. The name is a part of NODE_OPTIONS, because the harness passes few other variables to its child processes.
 */
export function environmentWith(name: string = ""): NodeJS.ProcessEnv {
  const hooks = new URL(`hooks.ts?fault=${name}`, import.meta.url);
  const { NODE_OPTIONS = "" } = process.env;
  return { ...process.env, NODE_OPTIONS: `${NODE_OPTIONS} --conditions=@amqp/source --import=${hooks}` };
}

/** Returns the arguments with which vitest runs only the test that a fault names. */
export function selectionOf({ file, title }: Fault): readonly string[] {
  return [file, "--testNamePattern", `${RegExp.escape(title)}$`];
}
