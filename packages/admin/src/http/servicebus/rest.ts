/** Azure's REST messaging: routes and authorizes the requests below `/<entity>/messages`. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { unescape as percentDecode } from "node:querystring";
import { AdministrationError, type LockAction, RestError, type ServiceBusAdministration } from "@amqp/servicebus";
import { readBytes, reserveBody } from "../body.ts";
import type { HttpClient } from "../connection.ts";
import { targetOf } from "../target.ts";
import { keyNameOf } from "./administration.ts";
import { writeError } from "./atom.ts";
import { clientSignal } from "./client-signal.ts";
import { readMessages, toHeaders } from "./rest-headers.ts";

export type RestRoute = { readonly path: string } & (
  | { readonly kind: "send" }
  | { readonly kind: "lock" | "delete"; readonly timeout: string | null }
  | { readonly kind: "settle"; readonly action: LockAction; readonly token: string }
);

/** The lock token alone identifies a message, so the id before it is not read. */
const ROUTE = /^\/(.+)\/messages(?:\/(head)|\/[^/]+\/([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}))?\/?$/i;
const ACTIONS: Readonly<Record<string, LockAction>> = { DELETE: "complete", PUT: "unlock", POST: "renew" };
const DEFAULT_WAIT_SECONDS = 60;
const MAX_WAIT_SECONDS = 900;

/** Finds the messaging route of a request. Undefined for a request to the administration API. */
export function toRestRoute(request: IncomingMessage): RestRoute | undefined {
  const { method = "" } = request;
  const url = targetOf(request);
  const [, encoded, head, token] = ROUTE.exec(url?.pathname ?? "") ?? [];
  // Below a topic's `/subscriptions`, "messages" is a subscription's name.
  if (url === undefined || encoded === undefined || /\/subscriptions$/i.test(encoded)) return undefined;
  const path = percentDecode(encoded);
  const action = ACTIONS[method];
  if (token !== undefined) return action && { kind: "settle", path, action, token };
  if (head === undefined) return method === "POST" ? { kind: "send", path } : undefined;
  if (method !== "POST" && method !== "DELETE") return undefined;
  return { kind: method === "POST" ? "lock" : "delete", path, timeout: url.searchParams.get("timeout") };
}

export async function answerRest(
  serviceBus: ServiceBusAdministration,
  route: RestRoute,
  request: IncomingMessage,
  response: ServerResponse,
  client: HttpClient,
): Promise<void> {
  const signal = clientSignal(response);
  try {
    await run(serviceBus.until(signal), route, request, response, client);
  } catch (error) {
    if (error === signal.reason) return;
    const { status, message } = toRestError(error, client);
    response.writeHead(status, { "Content-Type": "application/xml;charset=utf-8" }).end(writeError(status, message));
  }
  request.resume();
}

function toRestError(error: unknown, { services, remote }: HttpClient): RestError {
  if (error instanceof RestError) return error;
  if (error instanceof AdministrationError) return new RestError(410, error.message);
  services.log.error({ peer: remote, err: error }, "a Service Bus REST request failed");
  return new RestError(503, "The server is busy: try again.");
}

async function run(
  serviceBus: ServiceBusAdministration,
  route: RestRoute,
  request: IncomingMessage,
  response: ServerResponse,
  client: HttpClient,
): Promise<void> {
  const { authorization: token = "", host = "localhost" } = request.headers;
  const { path, kind } = route;
  const namespace = await serviceBus.of(token, client.remote, path);
  const refused = await client.login(keyNameOf(token), () =>
    namespace.authorize(token, client.remote, path, kind === "send" ? "Send" : "Listen"),
  );
  if (refused !== undefined) throw new RestError(401, `SubCode=40100: Unauthorized : ${refused}.`);
  const entity = namespace.messaging(path);
  if (kind === "send") {
    const limit = entity.maxMessageSize;
    const isTooLarge = Number(request.headers["content-length"]) > limit;
    const release = isTooLarge ? undefined : await reserveBody(request);
    try {
      const body = isTooLarge ? undefined : await readBytes(request, limit, client.services.limits.handshake);
      if (body === undefined) throw new RestError(413, `The request exceeds the limit (${limit} bytes).`);
      await entity.send(readMessages(request.rawHeaders, body));
    } finally {
      release?.();
    }
    response.writeHead(201).end();
  } else if (kind === "settle") {
    await entity.settle(route.action, route.token);
    response.writeHead(200).end();
  } else {
    request.resume();
    if (client.stopping.aborted) throw new RestError(503, "The gateway is stopping: try again.");
    const left = AbortSignal.any([client.ending, client.stopping]);
    const message = await entity.receive(kind, toWaitMs(route.timeout), left, client.addJob);
    if (message === undefined) {
      response.writeHead(204).end();
      return;
    }
    const { SequenceNumber, LockToken } = message.brokerProperties;
    const location = `${client.encrypted ? "https" : "http"}://${host}/${encodeURI(path)}/messages/${SequenceNumber}/${LockToken}`;
    if (kind === "lock") response.setHeader("Location", location);
    response.writeHead(kind === "lock" ? 201 : 200, toHeaders(message)).end(message.body);
  }
}

function toWaitMs(timeout: string | null): number {
  if (timeout !== null && !/^\d+$/.test(timeout))
    throw new RestError(400, "timeout must be a whole number of seconds.");
  return Math.min(Number(timeout ?? DEFAULT_WAIT_SECONDS), MAX_WAIT_SECONDS) * 1_000;
}
