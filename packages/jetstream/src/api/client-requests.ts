/** Requests through the NATS client's own calls, which leave an application's connection as it is. */

import { headers, type NatsConnection } from "@nats-io/nats-core";
import type { RequestConnection } from "../connection/connection.ts";
import type { NatsClient } from "../connection/nats-client.ts";
import type { RequestsOptions } from "./requests.ts";
import { Requests } from "./requests.ts";

/** Sends a request and resolves to its answer's text; rejects with the errors of the NATS client's own `request`. */
export type SendRequest = (
  subject: string,
  payload: Uint8Array | string,
  options: {
    /** The timeout in milliseconds. */
    readonly timeout: number;
    readonly headers?: Readonly<Record<string, string>> | undefined;
    /** Whether the request has to be written in this tick. */
    readonly atOnce: boolean;
  },
) => Promise<string>;

function sendBy(connection: NatsConnection): SendRequest {
  return async (subject, payload, { timeout, headers: fields, atOnce }) => {
    const block = headers();
    for (const [name, value] of Object.entries(fields ?? {})) block.set(name, value);
    const options = fields === undefined ? { timeout } : { timeout, headers: block };
    const answering = connection.request(subject, payload, options);
    // The client would wait for the tick's microtasks.
    if (atOnce) void connection.flush().catch(() => undefined);
    return (await answering).string();
  };
}

/** The options of {@link clientRequests}. */
export interface ClientRequestsOptions extends Pick<RequestsOptions, "repeat" | "prefix"> {
  readonly domain?: string | undefined;
  /** How long a request may take, milliseconds; 5,000 by default. */
  readonly timeout?: number;
  /** When an unanswered read is first sent again; by default it is not. */
  readonly firstAttemptMs?: number;
  /** Replaces the client's `request`. */
  readonly send?: SendRequest | undefined;
}

/** Requests for a program that publishes and consumes by other means. */
export function clientRequests(client: NatsClient, options: ClientRequestsOptions = {}): Requests {
  const { domain, timeout = 5_000, firstAttemptMs = timeout, send = sendBy(client) } = options;
  const connection = {
    client,
    get isUp(): boolean {
      return !client.isClosed();
    },
    request: send as RequestConnection["request"],
  };
  return new Requests(connection, { ...options, domain, writeTimeout: timeout, readTimeout: timeout, firstAttemptMs });
}
