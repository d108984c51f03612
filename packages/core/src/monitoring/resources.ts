/** The memory and file limits of this process, as far as the system tells them. */
import { readdirSync, readFileSync } from "node:fs";
import { memoryLimit } from "@amqp/util";

/** Listing the files of a process with many sockets takes milliseconds. */
const MAX_AGE_MS = 5_000;

/** The resources of a gateway process. The counts of files are known only on Linux. */
export interface ProcessResources {
  /** The bytes of memory that its container or machine has. */
  readonly memoryLimit: number;
  readonly openFiles?: number;
  readonly maxFiles?: number;
}

let latest: { readonly at: number; readonly resources: ProcessResources } | undefined;

export function processResources(): ProcessResources {
  const at = performance.now();
  if (latest === undefined || at - latest.at > MAX_AGE_MS) {
    latest = { at, resources: { memoryLimit: memoryLimit(), ...readFiles() } };
  }
  return latest.resources;
}

function readFiles(): Omit<ProcessResources, "memoryLimit"> {
  try {
    const [, max] = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8")) ?? [];
    return { openFiles: readdirSync("/proc/self/fd").length, ...(max !== undefined && { maxFiles: Number(max) }) };
  } catch {
    return {};
  }
}
