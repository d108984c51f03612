/** Whether each login of this mode of authentication belongs to a tenant, who may not see or use the whole broker. */
export function hasTenants(auth: string | undefined): boolean {
  return auth === "jwt" || auth === "nats";
}
