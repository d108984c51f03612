/**
 * The session at an OpenID provider: its start, the return from the provider, the renewal of its token, and its end.
 */
import { logIn } from "./api.ts";
import { awaitLogin, currentLogin, endLogins, onLoginChange, renewLogin, shareLogin } from "./login.ts";
import type { SignOnClient } from "./sign-on.ts";

/** Holds the chosen client while the tab is at the provider. */
const CLIENT_STORAGE_KEY: string = `sign-on ${location.pathname}`;
/** Lets a tab that has just loaded learn of a renewal by another tab. */
const MIN_RENEWAL_DELAY_MS = 1_000;
const MAX_TIMER_MS: number = 2 ** 31 - 1;
const RETRY_DELAY_MS = 5_000;

const loadFlow = (): Promise<typeof import("./sign-on.ts")> => import("./sign-on.js");
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, Math.min(ms, MAX_TIMER_MS)));

/** Leaves the page for the provider's. With `keepsPage`, a new tab does that, and this one then takes its login. */
export async function signOn(client: SignOnClient, { keepsPage }: { readonly keepsPage: boolean }): Promise<void> {
  sessionStorage.setItem(CLIENT_STORAGE_KEY, JSON.stringify(client));
  // A browser opens a tab only during the click. The tab gets a copy of the session's storage.
  const tab = keepsPage ? window.open() : window;
  if (tab === null) throw new Error("Allow this page to open a tab, so that it can keep your entries.");
  if (keepsPage) {
    sessionStorage.removeItem(CLIENT_STORAGE_KEY);
    awaitLogin();
  }
  tab.location.assign(await (await loadFlow()).signOnUrl(client, location.hash));
}

/** Called when the page loads. @throws Error if the provider or the gateway has refused the user */
export async function resumeSession(): Promise<void> {
  shareLogin();
  onLoginChange(() => void renewWhenDue());
  void renewWhenDue();
  const stored = sessionStorage.getItem(CLIENT_STORAGE_KEY);
  const { href, search, pathname } = location;
  if (stored === null || !new URLSearchParams(search).has("state")) return;
  history.replaceState(null, "", pathname);
  const { login, view } = await (await loadFlow()).redeemCode(JSON.parse(stored), href);
  sessionStorage.removeItem(CLIENT_STORAGE_KEY);
  history.replaceState(null, "", `${pathname}${view}`);
  await logIn("", login.credential, login.session);
}

/** Logs all tabs out, and ends the provider's session. */
export async function logOut(): Promise<void> {
  const session = currentLogin()?.session;
  endLogins();
  // Not every provider has an endpoint for signing off.
  const url = session && (await (await loadFlow()).signOffUrl(session).catch(() => undefined));
  if (url !== undefined) location.assign(url);
}

/**
 * Renews the current login once. A lock selects one of the tabs, because a provider may revoke a refresh token that is
 * used twice.
 */
async function renewWhenDue(): Promise<void> {
  const login = currentLogin();
  const session = login?.session;
  const renewal = session?.renewal;
  if (login === undefined || session === undefined || renewal === undefined) return;
  await sleep(Math.max(renewal.dueAt - Date.now(), MIN_RENEWAL_DELAY_MS));
  await navigator.locks.request(`renewal ${location.pathname} ${renewal.dueAt}`, async () => {
    while (currentLogin() === login) {
      try {
        const next = await (await loadFlow()).refresh(session, renewal.refreshToken);
        renewLogin(login, next ?? { ...login, session: { ...session, renewal: undefined } });
      } catch {
        if (Date.now() > renewal.expiresAt) return;
      }
      // After a success, this keeps the lock until the other tabs have the new token.
      await sleep(RETRY_DELAY_MS);
    }
  });
}
