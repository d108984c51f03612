/**
 * Stores this tab's login, and shares it with the other tabs of the same page. A new tab asks the open ones for it, so
 * it is not kept after the last one closes. A login counts only while `localStorage` holds its marker, which is no
 * secret. A logout removes the marker, and so also reaches a tab that is suspended or shows another site.
 */
import type { ProviderSession } from "./sign-on.ts";

export interface Login {
  /** The name by which the gateway knows the user. */
  readonly user: string;
  /** A token, or `user:password` in base64. */
  readonly credential: string;
  /** Present after a single sign-on. */
  readonly session?: ProviderSession;
  /** When the page asks for the login again, in milliseconds since the epoch. Renewing a token does not move it. */
  readonly endsAt?: number;
}

interface SharedLogin extends Login {
  /** Stays the same through renewals. */
  readonly id: string;
  readonly renewals: number;
  readonly marker: string;
}

interface TabMessage {
  readonly asks?: true;
  readonly offers?: SharedLogin;
  /** A credential that the gateway has refused. */
  readonly drops?: string;
}

/** Brokers below different paths of one origin have separate logins. */
const STORAGE_KEY: string = `login ${location.pathname}`;
/** The clock is polled, because a timer stands still while the computer sleeps. */
const TIMEOUT_POLL_MS = 1_000;

const tabs: BroadcastChannel = new BroadcastChannel(STORAGE_KEY);
const listeners: Set<() => void> = new Set();
let login: SharedLogin | undefined = JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? "null") ?? undefined;
/** A tab takes another one's login only until it has had one, or after {@link awaitLogin}. */
let acceptsOffers = false;
let isRefused = false;
let asking: ReturnType<typeof setInterval> | undefined;

export function currentLogin(): Login | undefined {
  return login;
}

/** Whether the last login has ended because the gateway refused it. */
export function wasRefused(): boolean {
  return isRefused;
}

export function onLoginChange(listener: () => void): void {
  listeners.add(listener);
}

/** Called once, when the page loads. */
export function shareLogin(): void {
  tabs.onmessage = ({ data: { asks, offers, drops } }: MessageEvent<TabMessage>) => {
    if (asks && login !== undefined) tell({ offers: login });
    if (drops !== undefined && drops === login?.credential) store(undefined, { refused: true });
    if (offers === undefined || isLoggedOut(offers)) return;
    if (acceptsOffers || (offers.id === login?.id && offers.renewals > login.renewals)) store(offers);
  };
  addEventListener("storage", dropIfLoggedOut);
  addEventListener("pageshow", dropIfLoggedOut);
  setInterval(dropIfLoggedOut, TIMEOUT_POLL_MS);
  dropIfLoggedOut();
  acceptsOffers = login === undefined;
  // A tab with a login asks too, because it may have missed a renewal.
  tell({ asks: true });
}

/** Takes the login that another tab is about to get. */
export function awaitLogin(): void {
  acceptsOffers = true;
  asking ??= setInterval(() => tell({ asks: true }), TIMEOUT_POLL_MS);
}

export function startLogin(next: Login): void {
  const id = crypto.getRandomValues(new Uint32Array(4)).join("-");
  const marker = localStorage.getItem(STORAGE_KEY) ?? id;
  localStorage.setItem(STORAGE_KEY, marker);
  store({ ...next, id, renewals: 0, marker });
}

/** Replaces `previous` in the tabs that have it. Does nothing if that login has ended meanwhile. */
export function renewLogin(previous: Login, next: Omit<Login, "user">): void {
  if (login !== previous) return;
  const renewed = { ...login, ...next, renewals: login.renewals + 1 };
  tell({ offers: renewed });
  store(renewed);
}

/** Removes a login that the gateway has refused from the tabs that still have it. */
export function dropLogin(credential: string | undefined): void {
  if (login === undefined || login.credential !== credential) return;
  tell({ drops: credential });
  store(undefined, { refused: true });
}

/** Ends the logins of all tabs. */
export function endLogins(): void {
  localStorage.removeItem(STORAGE_KEY);
  store(undefined);
}

function isLoggedOut({ marker, endsAt = Number.POSITIVE_INFINITY }: SharedLogin): boolean {
  return Date.now() >= endsAt || marker !== localStorage.getItem(STORAGE_KEY);
}

function dropIfLoggedOut(): void {
  if (login !== undefined && isLoggedOut(login)) store(undefined);
}

function tell(message: TabMessage): void {
  tabs.postMessage(message);
}

function store(next: SharedLogin | undefined, { refused = false } = {}): void {
  isRefused = refused;
  login = next;
  acceptsOffers = false;
  clearInterval(asking);
  asking = undefined;
  if (next === undefined) sessionStorage.removeItem(STORAGE_KEY);
  else sessionStorage.setItem(STORAGE_KEY, JSON.stringify(next));
  for (const listener of listeners) listener();
}
