// Tokens of an identity provider such as Microsoft Entra, which a client puts at $cbs instead of a shared access
// signature. A token only identifies the client. Rights are configured per identity, like role assignments in Azure.

import type { Right } from "../descriptions/authorization-rules.ts";
import type { Authorization } from "./sas.ts";

/** An application or a user, and its rights on all entities. */
export interface Identity {
  /** The claim `oid` of its tokens, or `sub` where the provider has no such claim. */
  readonly id: string;
  readonly rights: readonly Right[];
}

/** Validates a token without checking rights. */
export type Verify = (
  token: string,
) => Promise<
  { readonly claims: Readonly<Record<string, unknown>>; readonly expiresAt: number } | { readonly refused: string }
>;

/** Resolves to a token's authorization, or to the reason for refusing it. */
export type Authorize = (token: string) => Promise<Authorization | string>;

export function identify(verify: Verify, identities: readonly Identity[]): Authorize {
  const rights = new Map(identities.map((identity) => [identity.id, identity.rights]));
  return async (token) => {
    const verified = await verify(token);
    if ("refused" in verified) return verified.refused;
    const { claims, expiresAt } = verified;
    const id = claims.oid ?? claims.sub;
    const allowed = typeof id === "string" ? rights.get(id) : undefined;
    if (allowed === undefined)
      return `the identity ${JSON.stringify(id)} has no rights here: give it some in AMQP_SERVICEBUS_KEYS`;
    return { holder: String(id), scope: "", rights: allowed, namespace: "", expiresAt };
  };
}
