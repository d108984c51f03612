/**
 * What the page asks the management API, with the login of its user. It only reads: no view changes anything.
 *
 * The login is kept for this tab, and sent by the page alone: the browser does not know it, so no other site can use it.
 */

const KEPT = "login";

let login = sessionStorage.getItem(KEPT) ?? undefined;

/** The login is missing, wrong or expired. */
export class NotLoggedIn extends Error {}

export function isLoggedIn(): boolean {
  return login !== undefined;
}

export function logOut(): void {
  login = undefined;
  sessionStorage.removeItem(KEPT);
}

/** @throws Error that says why not */
export async function logIn(user: string, password: string): Promise<void> {
  const octets = new TextEncoder().encode(`${user}:${password}`);
  login = btoa(String.fromCharCode(...octets));
  try {
    await get("whoami");
    sessionStorage.setItem(KEPT, login);
  } catch (error) {
    logOut();
    throw error instanceof NotLoggedIn ? new Error("This user and password are not accepted.") : error;
  }
}

/** @throws NotLoggedIn, or an Error with the reason */
export async function get<T>(path: string, signal?: AbortSignal): Promise<T> {
  const response = await fetch(`api/${path}`, {
    // Else the browser would ask for a password itself.
    credentials: "omit",
    headers: { authorization: `Basic ${login}` },
    ...(signal === undefined ? {} : { signal }),
  }).catch((error: unknown) => {
    throw signal?.aborted === true ? error : new Error("The gateway does not answer.");
  });
  if (response.status === 401) throw new NotLoggedIn("Log in again.");
  const body = (await response.json()) as T & { readonly reason?: string };
  if (!response.ok) throw new Error(body.reason ?? `The gateway answered ${response.status}.`);
  return body;
}

/** A path of names, each encoded as one part. */
export function pathOf(...parts: readonly string[]): string {
  return parts.map(encodeURIComponent).join("/");
}

/** One page of a list. */
export interface Page<T> {
  readonly items: readonly T[];
  readonly filtered_count: number;
  readonly total_count: number;
  readonly page: number;
  readonly page_count: number;
}

export interface Overview {
  readonly product_version: string;
  readonly message_stats: Readonly<Record<string, number | { readonly rate: number }>>;
  readonly queue_totals: { readonly messages_ready: number | null; readonly messages_unacknowledged: number };
  readonly object_totals: Readonly<Record<"connections" | "channels" | "consumers" | "exchanges" | "queues", number>>;
  readonly refusals: readonly Refusal[];
}

export interface Refusal {
  readonly time: number;
  readonly name: string;
  readonly code: number;
  readonly text: string;
  readonly user: string;
  readonly peer: string;
}

export interface GatewayNode {
  readonly name: string;
  readonly uptime: number;
  readonly mem_used: number;
  readonly leads: boolean;
}

type Arguments = Readonly<Record<string, unknown>>;

export interface Queue {
  readonly name: string;
  readonly type: string;
  readonly durable: boolean;
  readonly exclusive: boolean;
  readonly auto_delete: boolean;
  readonly arguments: Arguments;
  /** What applies beside them. */
  readonly effective_policy_definition: Arguments;
  readonly messages_ready: number | null;
  readonly messages_unacknowledged: number;
  readonly consumers: number;
}

export interface QueueDetails extends Queue {
  readonly head_message_timestamp: number | null;
  readonly consumer_details: readonly Consumer[];
}

export interface Consumer {
  readonly consumer_tag: string;
  readonly ack_required: boolean;
  readonly prefetch_count: number;
  readonly queue: { readonly name: string };
  readonly channel_details: { readonly connection_name: string; readonly number: number; readonly user: string };
}

export interface Binding {
  readonly source: string;
  readonly destination: string;
  readonly destination_type: "queue" | "exchange";
  readonly routing_key: string;
  readonly arguments: Arguments;
  readonly properties_key: string;
}

export interface Message {
  readonly exchange: string;
  readonly routing_key: string;
  readonly redelivered: boolean;
  readonly properties: Arguments;
  readonly payload: string;
  readonly payload_encoding: "string" | "base64";
  readonly payload_bytes: number;
  readonly published_at: number;
}

export interface Exchange {
  readonly name: string;
  readonly type: string;
  readonly durable: boolean;
  readonly internal: boolean;
  readonly auto_delete: boolean;
  readonly arguments: Arguments;
}

export interface Connection {
  readonly name: string;
  readonly user: string;
  readonly protocol: string;
  readonly node: string;
  readonly channels: number;
  readonly messages_unacknowledged: number;
  readonly connected_at: number;
  readonly client_properties: Arguments;
}

export interface Channel {
  readonly name: string;
  readonly number: number;
  readonly user: string;
  readonly connection_details: { readonly name: string };
  readonly confirm: boolean;
  readonly consumer_count: number;
  readonly prefetch_count: number;
  readonly global_prefetch_count: number;
  readonly messages_unacknowledged: number;
  readonly messages_unconfirmed: number;
}
