/**
 * The page's client of the management API. The login is sent only by the page: the browser never adds it itself, so no
 * other site can use it.
 */
import { currentLogin, dropLogin, startLogin } from "./login.ts";
import type { ProviderSession } from "./sign-on.ts";

export type * from "../../../../packages/admin/src/http/management/responses.ts";

/** The login is missing, wrong or expired. */
class NotLoggedIn extends Error {}

/** The gateway cannot answer now, as a rule because NATS is unavailable. */
export class Unavailable extends Error {}

/** Logs in to the management API. Without a user, the password may be a token. @throws Error that says why not */
export async function logIn(user: string, password: string, session?: ProviderSession): Promise<void> {
  const octets = new TextEncoder().encode(`${user}:${password}`);
  const isToken = user === "" && /^[\w-]+\.[\w-]+\.[\w-]+$/.test(password);
  const credential = isToken ? password : btoa(String.fromCharCode(...octets));
  try {
    const response = await request("whoami", {}, undefined, credential);
    const { login_session_timeout: minutes } = (await response.json()) as { readonly login_session_timeout?: number };
    startLogin({
      credential,
      ...(session && { session }),
      ...(minutes !== undefined && { endsAt: Date.now() + minutes * 60_000 }),
    });
  } catch (error) {
    const text = isToken
      ? "This token is not accepted, or has no management tag."
      : "Login failed. Check the username and password.";
    throw error instanceof NotLoggedIn ? new Error(text) : error;
  }
}

/** @throws NotLoggedIn, or an Error with the reason */
async function request(
  path: string,
  init: RequestInit,
  accept: string = "application/json",
  credential: string | undefined = currentLogin()?.credential,
): Promise<Response> {
  // A browser would resolve these parts, and so send the request to another queue or virtual host.
  if (/\/\.\.?(\/|$)/.test(path.replace(/\?.*/s, "")))
    throw new Error("A browser cannot address the names . and ..: use the command line.");
  const response = await fetch(`api/${path}`, {
    ...init,
    // Without this, the browser would ask for a password itself.
    credentials: "omit",
    // A token has dots, which base64 has not.
    headers: { authorization: `${credential?.includes(".") ? "Bearer" : "Basic"} ${credential}`, accept },
  }).catch((error: unknown) => {
    throw init.signal?.aborted === true ? error : new Error("The gateway is not responding.");
  });
  if (response.status === 401) {
    dropLogin(credential);
    throw new NotLoggedIn("Log in again.");
  }
  if (response.ok) return response;
  const { reason } = (await response.json().catch(() => ({}))) as { readonly reason?: string };
  throw new (response.status === 503 ? Unavailable : Error)(
    reason ?? `The gateway returned status ${response.status}.`,
  );
}

export async function get<T>(path: string, signal?: AbortSignal): Promise<T> {
  return (await (await request(path, { signal: signal ?? null })).json()) as T;
}

/** Changes something. A body that is no file is sent as JSON. */
export function send(method: "PUT" | "POST" | "DELETE", path: string, body: object = {}): Promise<Response> {
  return request(path, { method, body: body instanceof Blob ? body : JSON.stringify(body) });
}

/** A PUT replaces what has the same name, so a dialog that creates something checks the list first. @throws Error */
export async function checkIsNew(list: string, noun: string, name: string): Promise<void> {
  if ((await get<readonly { readonly name: string }[]>(list)).some((item) => item.name === name))
    throw new Error(`The ${noun} ${name} already exists: edit it, or choose another name.`);
}

/** Reads an answer of JSON lines, and resolves to the last. Undefined if the answer ends before `isLast`. */
async function readLines<Last, Step>(
  path: string,
  init: RequestInit,
  isLast: (line: Record<string, unknown>) => boolean,
  onProgress: (step: Step) => void,
): Promise<Last | undefined> {
  const response = await request(path, init, "application/x-ndjson");
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  let isEnded = false;
  while (!isEnded) {
    const chunk = await reader?.read().catch(() => undefined);
    if (chunk === undefined) break;
    isEnded = chunk.done;
    // A line can have many megabytes, so only the new chunk is searched for its end.
    const lines = (chunk.value ?? "\n").split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? "";
    for (const text of lines.filter(Boolean)) {
      const line = JSON.parse(text) as Record<string, unknown>;
      if (line.reason !== undefined) throw new Error(String(line.reason));
      if (isLast(line)) return line as Last;
      onProgress(line as Step);
    }
  }
  return undefined;
}

/** Resolves to the line whose phase is `done`. */
export async function postWithProgress<T extends { readonly phase: string }>(
  path: string,
  body: object,
  signal: AbortSignal,
  onProgress: (step: T) => void,
): Promise<T> {
  const init = { method: "POST", body: JSON.stringify(body), signal };
  const result = await readLines<T, T>(path, init, ({ phase }) => phase === "done", onProgress);
  if (result !== undefined) return result;
  throw new Error(
    "The connection to the gateway was interrupted. No message was lost. Repeat the action for the remaining messages.",
  );
}

/** Resolves to the list that follows the lines of progress. */
export async function getWithProgress<Item, Step>(
  path: string,
  signal: AbortSignal,
  onProgress: (step: Step) => void,
): Promise<readonly Item[]> {
  const result = await readLines<readonly Item[], Step>(path, { signal }, Array.isArray, onProgress);
  if (result !== undefined) return result;
  throw new Error("The connection to the gateway was interrupted.");
}

/** A path of names, each encoded as one part. */
export function pathOf(...parts: readonly string[]): string {
  return parts.map(encodeURIComponent).join("/");
}
