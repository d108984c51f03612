/**
 * The facts that outlast a broker when a gateway opens it again, or replaces a worker. The store cannot hold them,
 * because it may return empty.
 */
import type { ConfigOnNats } from "../config/config.ts";

export interface History {
  /** Logins have been required. */
  readonly hasUsers?: boolean | undefined;
  /** The id of the store that has received the definitions. */
  readonly importedInto?: string | undefined;
}

/** Keeps logins required, even if the users that made them so are gone. */
export function withRequiredLogins(config: ConfigOnNats, { hasUsers }: History): ConfigOnNats {
  const { auth } = config;
  if (hasUsers !== true || auth.kind !== "none") return config;
  return { ...config, auth: { kind: "users", ...(auth.vhosts && { vhosts: auth.vhosts }), keepsConfigured: true } };
}

/** Connects a worker with its parent, which keeps the history for the worker's replacement. */
export interface HistoryLink {
  readonly inherited?: History | undefined;
  readonly changed?: (history: History) => void;
}
