/** Turns the system's error for a port that cannot be opened into one line with a remedy. */
import { BootError, codeOf } from "@amqp/util";

/** A port that could not be opened, and the remedies. */
export interface WantedPort {
  readonly host: string;
  readonly port: number;
  /** The setting that names the address. */
  readonly hostSetting: string;
  /** How to choose another port. */
  readonly another: string;
  /** The remedy if the port is taken; by default {@link another}. */
  readonly taken?: string;
}

/** @throws BootError, or the original error if it has no known remedy */
export function refuseListen(error: unknown, { host, port, hostSetting, another, taken = another }: WantedPort): never {
  const because = { cause: error };
  const code = codeOf(error);
  if (code === "EADDRINUSE") throw new BootError(`port ${port} on ${host} is taken`, taken, because);
  if (code === "EACCES") throw new BootError(`port ${port} may not be used by this user`, another, because);
  if (code === "EADDRNOTAVAIL" || code === "ENOTFOUND")
    throw new BootError(`${host} is not an address of this machine`, `correct ${hostSetting}`, because);
  throw error;
}
