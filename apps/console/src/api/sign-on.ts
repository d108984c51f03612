/**
 * Single sign-on by the authorization code flow with PKCE. It is a bundle of its own, which the page loads on demand.
 */
import { ErrorResponse, type IdTokenClaims, OidcClient, type SigninResponse } from "oidc-client-ts";

/** One of `sign_on.clients` in the answer to `GET /api/auth`. */
export interface SignOnClient {
  readonly id: string;
  readonly label: string;
  readonly clientId: string;
  readonly scopes: string;
  readonly metadataUrl: string;
  readonly endpoints: Readonly<Record<string, string>>;
  readonly authorizationParams: Readonly<Record<string, string>>;
}

/** All that a tab needs to renew the token, and to end the session at the provider. */
export interface ProviderSession {
  readonly client: SignOnClient;
  readonly identity: { readonly id_token?: string; readonly scope?: string; readonly profile: IdTokenClaims };
  /** The times are milliseconds since the epoch. */
  readonly renewal: { readonly refreshToken: string; readonly dueAt: number; readonly expiresAt: number } | undefined;
}

interface SignedOn {
  readonly credential: string;
  readonly session: ProviderSession;
}

const RENEWAL_LEAD_MS = 60_000;
const REFRESH_TIMEOUT_SECONDS = 15;

export async function signOnUrl(client: SignOnClient, view: string): Promise<string> {
  return (await open(client).createSigninRequest({ state: view })).url;
}

/** `url`: the address to which the provider has sent the browser. */
export async function redeemCode(client: SignOnClient, url: string): Promise<{ login: SignedOn; view: string }> {
  const response = await open(client).processSigninResponse(url);
  return { login: toLogin(client, response), view: String(response.userState) };
}

/** Resolves to undefined if the refresh token is no longer valid. */
export async function refresh({ client, identity }: ProviderSession, token: string): Promise<SignedOn | undefined> {
  try {
    const state = { ...identity, refresh_token: token, session_state: null };
    return toLogin(
      client,
      await open(client).useRefreshToken({ state, timeoutInSeconds: REFRESH_TIMEOUT_SECONDS }),
      token,
    );
  } catch (error) {
    if (error instanceof ErrorResponse && error.error === "invalid_grant") return undefined;
    throw error;
  }
}

export async function signOffUrl({ client, identity: { id_token } }: ProviderSession): Promise<string> {
  return (await open(client).createSignoutRequest(id_token ? { id_token_hint: id_token } : {})).url;
}

function toLogin(client: SignOnClient, response: SigninResponse, previousRefreshToken?: string): SignedOn {
  const { id_token, scope, profile, refresh_token: refreshToken = previousRefreshToken } = response;
  const lifetimeMs = 1_000 * (response.expires_in ?? 0);
  const expiresAt = Date.now() + lifetimeMs;
  const dueAt = expiresAt - Math.min(RENEWAL_LEAD_MS, lifetimeMs / 2);
  const renewal = refreshToken && lifetimeMs > 0 ? { refreshToken, dueAt, expiresAt } : undefined;
  const identity = { profile, ...(id_token && { id_token }), ...(scope && { scope }) };
  return { credential: response.access_token, session: { client, identity, renewal } };
}

function open(client: SignOnClient): OidcClient {
  return new OidcClient({
    authority: client.metadataUrl,
    metadataUrl: client.metadataUrl,
    metadataSeed: client.endpoints,
    client_id: client.clientId,
    scope: client.scopes,
    redirect_uri: new URL("js/oidc-oauth/login-callback.html", location.href).href,
    post_logout_redirect_uri: new URL(".", location.href).href,
    extraQueryParams: client.authorizationParams,
  });
}
