import type { AuthOptions } from "@amqp/broker";

/** How clients log in. In mode `nats`, NATS checks their logins. */
export type AuthMode = AuthOptions["kind"] | "nats";

/** Whether each login of this mode of authentication belongs to a tenant, who may not see or use the whole broker. */
export function hasTenants(auth: string | undefined): boolean {
  return auth === "jwt" || auth === "nats";
}
