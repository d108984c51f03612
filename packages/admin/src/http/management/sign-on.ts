/**
 * The gateway's part of the page's single sign-on. A client's secret and token parameters stay here: the page sends its
 * token requests to the gateway, which adds them. These requests carry no login, so only the page's own grants and
 * fields are forwarded.
 */
import type { IncomingMessage } from "node:http";
import type { OAuthOptions } from "@amqp/broker";
import { postForm, requestJson } from "@amqp/protocols";
import type { Logger } from "pino";
import { isObject } from "../../input/named-file.ts";
import { readBody } from "../body.ts";
import type { SignOn } from "../options.ts";
import { type Answer, ok } from "./answer.ts";

type Client = SignOn["clients"][number];

/** The path of the token route, relative to `/api/`. */
export const TOKEN_PATH: string = "auth/token";

const REQUIRED_FIELDS: ReadonlyMap<string, readonly string[]> = new Map([
  ["authorization_code", ["code", "code_verifier", "redirect_uri"]],
  ["refresh_token", ["refresh_token"]],
]);
const MAX_FORM_BYTES: number = 64 * 1024;
const MAX_PENDING_REQUESTS = 32;
const TIMEOUT_MS = 10_000;

export class SignOnProxy {
  /** The settings that any visitor may read. */
  readonly published: SignOn;
  readonly #clients: readonly Client[];
  readonly #servers: readonly OAuthOptions[];
  readonly #log: Logger;
  #pendingRequests = 0;

  constructor(signOn: SignOn, oauth: OAuthOptions | undefined, log: Logger) {
    this.published = { ...signOn, clients: signOn.clients.map(withoutSecrets) };
    this.#clients = signOn.clients.filter(hasSecrets);
    this.#servers = oauth === undefined ? [] : [oauth, ...(oauth.others ?? [])];
    this.#log = log;
  }

  /** Answers as a token endpoint does (RFC 6749, 5). */
  async forward(request: IncomingMessage, query: URLSearchParams): Promise<Answer> {
    const client = this.#clients.find(({ id }) => id === query.get("client"));
    if (client === undefined) return refusal(404, "invalid_client", "no client with a secret has this id");
    const body = await readBody(request, MAX_FORM_BYTES, TIMEOUT_MS);
    if (body === undefined) return refusal(413, "invalid_request", `the form may have at most ${MAX_FORM_BYTES} bytes`);
    const form = completeForm(new URLSearchParams(body), client);
    if (!(form instanceof URLSearchParams)) return form;
    if (this.#pendingRequests >= MAX_PENDING_REQUESTS)
      return refusal(503, "temporarily_unavailable", "too many sign-ons are in progress: try again");
    this.#pendingRequests++;
    try {
      return await this.#askProvider(client, form);
    } catch (error) {
      // The parser's message can quote a token.
      const reason = error instanceof SyntaxError ? "the answer is not JSON" : String(error);
      this.#log.warn({ provider: client.metadataUrl }, `a token request of the single sign-on failed: ${reason}`);
      return refusal(502, "temporarily_unavailable", "the gateway got no answer from the provider: see its log");
    } finally {
      this.#pendingRequests--;
    }
  }

  async #askProvider(client: Client, form: URLSearchParams): Promise<Answer> {
    const trust = this.#servers.find(({ resourceServerId }) => resourceServerId === client.id) ?? {};
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const metadataUrl = new URL(client.metadataUrl);
    const endpoints = client.endpoints.token_endpoint
      ? client.endpoints
      : await requestJson(metadataUrl, trust, signal);
    const url = isObject(endpoints) ? URL.parse(String(endpoints.token_endpoint)) : null;
    if (url === null || (url.protocol !== "https:" && url.origin !== metadataUrl.origin))
      throw new Error("its token_endpoint is not an https URL");
    const { status, text } = await postForm(url, trust, signal, form);
    if (status !== 200 && (status < 400 || status >= 500)) throw new Error(`status ${status}`);
    const answer: unknown = JSON.parse(text);
    if (!isObject(answer)) throw new Error("the answer is not a JSON object");
    if (status === 200) return ok(answer);
    // A provider's description can quote the secret, and a 401 would open the browser's password dialog.
    const code = /^\w{1,64}$/.exec(String(answer.error ?? ""))?.[0] ?? "invalid_request";
    return refusal(400, code, `the provider has refused the token request: ${code}`);
  }
}

function hasSecrets({ clientSecret, tokenParams }: Client): boolean {
  return clientSecret !== undefined || Object.keys(tokenParams).length > 0;
}

function withoutSecrets(client: Client): Client {
  if (!hasSecrets(client)) return client;
  // The address is relative to the page, so it also holds behind a proxy.
  const endpoints = {
    ...client.endpoints,
    token_endpoint: `api/${TOKEN_PATH}?client=${encodeURIComponent(client.id)}`,
  };
  return { ...client, clientSecret: undefined, tokenParams: {}, endpoints };
}

/** Returns the form for the provider, or the refusal of a request that the page does not make. */
function completeForm(asked: URLSearchParams, client: Client): URLSearchParams | Answer {
  const grant = asked.get("grant_type") ?? "";
  const fields = REQUIRED_FIELDS.get(grant);
  if (fields === undefined) return refusal(400, "unsupported_grant_type", "use authorization_code or refresh_token");
  const form = new URLSearchParams(grant === "authorization_code" ? client.tokenParams : {});
  for (const name of ["grant_type", ...fields]) {
    const value = asked.get(name);
    if (!value) return refusal(400, "invalid_request", `${name} is missing`);
    form.set(name, value);
  }
  const scope = asked.get("scope");
  if (grant === "refresh_token" && scope) form.set("scope", scope);
  form.set("client_id", client.clientId);
  if (client.clientSecret) form.set("client_secret", client.clientSecret);
  return form;
}

function refusal(status: number, error: string, description: string): Answer {
  return { status, body: { error, error_description: description } };
}
