/** What the system answers where a port cannot be opened, as one line with a remedy. Used by all that listens. */
import { BootError } from "./boot-error.ts";

/** A port that was to be opened, and what to do where it cannot be. */
export interface WantedPort {
  readonly host: string;
  readonly port: number;
  /** The setting that names the address. */
  readonly hostSetting: string;
  /** How to choose another port. */
  readonly another: string;
  /** Where it is taken; by default {@link another}. */
  readonly taken?: string;
}

/** @throws BootError, or the error itself where there is nothing to say of it */
export function refuseListen(error: unknown, { host, port, hostSetting, another, taken = another }: WantedPort): never {
  const because = { cause: error };
  const code = codeOf(error);
  if (code === "EADDRINUSE") throw new BootError(`port ${port} on ${host} is taken`, taken, because);
  if (code === "EACCES") throw new BootError(`port ${port} may not be used by this user`, another, because);
  if (code === "EADDRNOTAVAIL" || code === "ENOTFOUND")
    throw new BootError(`${host} is not an address of this machine`, `correct ${hostSetting}`, because);
  throw error;
}

/** The system's code of an error, as `EADDRINUSE`. */
export function codeOf(error: unknown): unknown {
  return error instanceof Error && "code" in error ? error.code : undefined;
}
