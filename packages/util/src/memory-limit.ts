import { totalmem } from "node:os";

/** The bytes of memory that this process's container or machine has. */
export function memoryLimit(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
}
