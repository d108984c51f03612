/** The number of gateways that should run, which a file can change without a restart. */

import { readNamedFile } from "@amqp/admin/util";
import { BootError } from "@amqp/util";
import type { Config } from "../config.ts";

/** @throws BootError */
export async function readExpectedGateways({
  expectedGateways = 1,
  expectedGatewaysFile: file,
}: Config): Promise<number> {
  if (file === undefined) return expectedGateways;
  const text = (await readNamedFile(file)).trim();
  if (/^\d{1,5}$/.test(text)) return Number(text);
  throw new BootError(`${file.path} does not contain a number of gateways`, "write only a whole number into it");
}
