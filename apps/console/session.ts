/** This tab's session at an OpenID provider: its start, the return from the provider, the renewal of its token, and its end. */
import type { UserManager } from "oidc-client-ts";
import { logIn, renewLogin } from "./api.ts";
import type { SignOnClient } from "./sign-on.ts";

const CLIENT_STORAGE_KEY = "sign-on";

let current: UserManager | undefined;

async function open(client: SignOnClient): Promise<UserManager> {
  return (await import("./sign-on.js")).managerOf(client);
}

/** Leaves the page for the provider's. */
export async function signOn(client: SignOnClient): Promise<void> {
  sessionStorage.setItem(CLIENT_STORAGE_KEY, JSON.stringify(client));
  await (await open(client)).signinRedirect({ state: location.hash });
}

/** Called when the page loads. @throws Error if the provider or the gateway has refused the user */
export async function resumeSession(): Promise<void> {
  const stored = sessionStorage.getItem(CLIENT_STORAGE_KEY);
  if (stored === null) return;
  const manager = await open(JSON.parse(stored));
  const { href, search, pathname } = location;
  if (new URLSearchParams(search).has("state")) {
    history.replaceState(null, "", pathname);
    const { access_token: token, state } = await manager.signinRedirectCallback(href);
    history.replaceState(null, "", `${pathname}${state}`);
    await logIn("", token);
  }
  const user = await manager.getUser();
  if (user === null) return;
  current = manager;
  if (user.refresh_token === undefined) return;
  manager.events.addUserLoaded(({ access_token: token }) => void (current && renewLogin(token)));
  manager.startSilentRenew();
}

/** `atProvider`: the user has asked for it, so the provider's session ends too. */
export async function endSession(atProvider: boolean): Promise<void> {
  const manager = current;
  current = undefined;
  sessionStorage.removeItem(CLIENT_STORAGE_KEY);
  manager?.stopSilentRenew();
  // Not every provider has an endpoint for that.
  if (atProvider) await manager?.signoutRedirect().catch(() => undefined);
  await manager?.removeUser();
}
