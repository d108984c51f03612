/**
 * The page's client of the management API. The login is sent only by the page: the browser never adds it itself, so no
 * other site can use it.
 */
import { currentLogin, dropLogin, startLogin } from "./login.ts";
import type { ProviderSession } from "./sign-on.ts";

export type * from "../../../../packages/admin/src/http/management/responses.ts";

/** The login is missing, wrong or expired. */
export class NotLoggedIn extends Error {}

/** The gateway cannot be reached, or cannot answer now, as a rule because NATS is unavailable. */
export class Unavailable extends Error {}

/** The object does not exist, or the user may not use its virtual host. */
export class NotFound extends Error {}

/** The user lacks the tag or the right. */
export class Forbidden extends Error {}

const ERRORS: Readonly<Record<number, ErrorConstructor | typeof NotFound>> = {
  401: NotLoggedIn,
  403: Forbidden,
  404: NotFound,
  503: Unavailable,
};

interface Identity {
  readonly name: string;
  readonly login_session_timeout?: number;
}

/** Logs in to the management API. Without a user, the password may be a token. @throws Error that says why not */
export async function logIn(user: string, password: string, session?: ProviderSession): Promise<void> {
  if (user.includes(":")) throw new Error("A user whose name has a colon cannot log in over HTTP.");
  const octets = new TextEncoder().encode(`${user}:${password}`);
  const isToken = user === "" && /^[\w-]+\.[\w-]+\.[\w-]+$/.test(password);
  const credential = isToken ? password : btoa(String.fromCharCode(...octets));
  try {
    const response = await request("whoami", {}, undefined, credential);
    const { name, login_session_timeout: minutes } = (await response.json()) as Identity;
    startLogin({
      user: name,
      credential,
      ...(session && { session }),
      ...(minutes !== undefined && { endsAt: Date.now() + minutes * 60_000 }),
    });
  } catch (error) {
    if (!(error instanceof NotLoggedIn)) throw error;
    if (error.message.startsWith("Not management user"))
      throw new Error("This login is correct, but it has no management tag. Ask an administrator for one.");
    throw new Error(isToken ? "This token is not accepted." : "Login failed. Check the username and password.");
  }
}

/** @throws NotLoggedIn, or an Error with the reason */
async function request(
  path: string,
  init: RequestInit,
  accept: string = "application/json",
  credential: string | undefined = currentLogin()?.credential,
): Promise<Response> {
  const unanswered = (): Unavailable => {
    const doubt = init.method === undefined ? "" : " It may have made the change: check before you repeat it.";
    return new Unavailable(`The gateway is not responding.${doubt}`);
  };
  const response = await fetch(`api/${path}`, {
    ...init,
    // Without this, the browser would ask for a password itself.
    credentials: "omit",
    // A token has dots, which base64 has not.
    headers: {
      ...init.headers,
      authorization: `${credential?.includes(".") ? "Bearer" : "Basic"} ${credential}`,
      accept,
    },
  }).catch((error: unknown) => {
    throw init.signal?.aborted === true ? error : unanswered();
  });
  if (response.ok) return response;
  if (response.status === 401) dropLogin(credential);
  const { reason } = (await response.json().catch(() => ({}))) as { readonly reason?: string };
  // The gateway gives a reason, so this is a proxy that has waited in vain.
  if (reason === undefined && response.status >= 500) throw unanswered();
  throw new (ERRORS[response.status] ?? Error)(inWords(reason ?? `The gateway returned status ${response.status}.`));
}

/** The API words some refusals as RabbitMQ does, for its tools. */
function inWords(reason: string): string {
  if (reason === "Not Found") return "This object does not exist any more.";
  if (reason.startsWith("page out of range")) return "The list ends before this page.";
  return reason
    .replace("routing_key_but_no_dlx_defined", "a dead-letter key needs a dead-letter exchange")
    .replace("invalid_delayed_retry_type", "this is not a kind of delayed retry")
    .replace(/\{unacceptable_type_in_header,"(.+?)",.+?\}/, "the header $1 must be a list of routing keys in JSON")
    .replace(/^SYNTAX_ERROR - (.+) is not a valid octet$/, "$1 is not a whole number from 0 to 255")
    .replace(/: no_integer$/, ": it is not a whole number of milliseconds")
    .replace(/\{value_negative,(.+?)\}/, "$1 is negative")
    .replace(/\{value_zero,(.+?)\}/, "$1 is too small")
    .replace(/\{value_too_large,(.+?)\}/, "$1 is too large")
    .replace(/\{unacceptable_type,(.+?)\}/, "a value of the type $1 is not allowed");
}

/** Reads the answer with its headers. */
export function read(path: string, signal?: AbortSignal): Promise<Response> {
  return request(path, { signal: signal ?? null });
}

export async function get<T>(path: string, signal?: AbortSignal): Promise<T> {
  return (await (await read(path, signal)).json()) as T;
}

/** Changes something. A body that is no file is sent as JSON. */
export function send(
  method: "PUT" | "POST" | "DELETE",
  path: string,
  body: object = {},
  headers: Record<string, string> = {},
): Promise<Response> {
  return request(path, { method, headers, body: body instanceof Blob ? body : JSON.stringify(body) });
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

/** A path of names, each encoded as one part. A browser would resolve `.` and `..`, so they get the API's escape. */
export function pathOf(...parts: readonly string[]): string {
  return parts.map((part) => encodeURIComponent(part).replace(/^\.\.?$/, "%FF$&")).join("/");
}
