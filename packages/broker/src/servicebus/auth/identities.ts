// Tokens of an identity provider, such as Microsoft Entra. A client puts one at $cbs in place of a shared access signature. It says
// who the client is, and nothing of what it may do here: that is given to each identity by its id, as roles are in Azure.
import type { Authorization, Right } from "./sas.ts";

/** An application or a user, and what it may do with all entities. */
export interface Identity {
  /** The claim `oid` of its tokens, or `sub` where the provider has no such claim. */
  readonly id: string;
  readonly rights: readonly Right[];
}

/** Checks all of a token but who may do what. */
export type Verify = (
  token: string,
) => Promise<
  { readonly claims: Readonly<Record<string, unknown>>; readonly expiresAt: number } | { readonly refused: string }
>;

/** What a token allows; a sentence where it allows nothing. */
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
    return { scope: "", rights: allowed, namespace: "", expiresAt };
  };
}
