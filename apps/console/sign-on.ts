/** Single sign-on by the authorization code flow with PKCE. It is a bundle of its own, which the page loads on demand. */
import { UserManager } from "oidc-client-ts";

/** One of `sign_on.clients` in the answer to `GET /api/auth`. */
export interface SignOnClient {
  readonly id: string;
  readonly label: string;
  readonly clientId: string;
  readonly clientSecret?: string;
  readonly scopes: string;
  readonly metadataUrl: string;
  readonly endpoints: Readonly<Record<string, string>>;
  readonly authorizationParams: Readonly<Record<string, string>>;
  readonly tokenParams: Readonly<Record<string, string>>;
}

export function managerOf(client: SignOnClient): UserManager {
  return new UserManager({
    authority: client.metadataUrl,
    metadataUrl: client.metadataUrl,
    metadataSeed: client.endpoints,
    client_id: client.clientId,
    ...(client.clientSecret !== undefined && { client_secret: client.clientSecret }),
    scope: client.scopes,
    redirect_uri: new URL("js/oidc-oauth/login-callback.html", location.href).href,
    post_logout_redirect_uri: new URL(".", location.href).href,
    extraQueryParams: client.authorizationParams,
    extraTokenParams: client.tokenParams,
    automaticSilentRenew: false,
  });
}
