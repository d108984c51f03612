// The token requests that the gateway forwards for the page's single sign-on, as a provider with its own CA receives
// them.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { Authority } from "../harness/authority.ts";
import { TOKEN_ROUTE } from "../harness/door-routes.ts";
import { freePorts } from "../harness/free-ports.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { releaseAll } from "../harness/owned.ts";

const CODE = "grant_type=authorization_code&code=c&code_verifier=v&redirect_uri=r";
const REFRESH = "grant_type=refresh_token&refresh_token=t&scope=openid";
const CLIENT = "client_id=page&client_secret=hunter2";

type Reply = readonly [status: number, body: string];

let provider: Server;
let issuer: string;
let url: string;
let tokenEndpoint: string;
let reply: Reply | Promise<Reply>;
let received: string[];

beforeAll(async () => {
  const authority = new Authority();
  const { cert, key } = authority.issue("server");
  provider = createServer({ cert: readFileSync(cert), key: readFileSync(key) }, async (request, response) => {
    if (request.method === "GET") return void response.end(JSON.stringify({ token_endpoint: tokenEndpoint }));
    received.push(await text(request));
    const [status, body] = await reply;
    response.writeHead(status, { location: `${issuer}/moved` }).end(body);
  });
  await once(provider.listen(0, "127.0.0.1"), "listening");
  issuer = `https://localhost:${(provider.address() as AddressInfo).port}`;
  const [port] = await freePorts(1);
  url = `http://127.0.0.1:${port}`;
  const signOn = { enabled: true, client_id: "page", client_secret: "hunter2", "token_endpoint_params.key": "hunter3" };
  const env = {
    AMQP_PROFILE: "rabbitmq",
    AMQP_OAUTH: JSON.stringify({ resource_server_id: "mq", issuer, "https.cacertfile": authority.ca }),
    AMQP_MANAGEMENT_OAUTH: JSON.stringify(signOn),
  };
  await bootGateway({ env, args: ["--management-port", `${port}`] });
});
beforeEach(() => {
  tokenEndpoint = `${issuer}/token`;
  reply = [200, '{"access_token":"a"}'];
  received = [];
});
afterAll(async () => {
  await releaseAll();
  provider.close().closeAllConnections();
});

function post(body: string, client: string = "mq", headers: Record<string, string> = {}): Promise<Response> {
  return fetch(`${url}${TOKEN_ROUTE}?client=${client}`, { method: "POST", body, headers });
}

it("a visitor can read neither the client's secret nor its token parameters", async () => {
  const answer = await (await fetch(`${url}/api/auth`)).text();
  expect(answer).toContain('"clientId":"page"');
  expect(answer).not.toContain("hunter");
});

it.each([
  [CODE, `key=hunter3&${CODE}&${CLIENT}`],
  [REFRESH, `${REFRESH}&${CLIENT}`],
  [`${REFRESH}&grant_type=client_credentials&client_id=other&audience=db`, `${REFRESH}&${CLIENT}`],
])("%s is forwarded as %s", async (form, forwarded) => {
  expect(await (await post(form)).json()).toEqual({ access_token: "a" });
  expect(received).toEqual([forwarded]);
});

it.each<[string, number, Parameters<typeof post>]>([
  ["the client credentials grant", 400, [`grant_type=client_credentials&${REFRESH}`]],
  ["the password grant", 400, ["grant_type=password&username=a&password=b"]],
  ["a code without PKCE", 400, [CODE.replace("code_verifier=v", "")]],
  ["an empty form", 400, [""]],
  ["a large form", 413, [REFRESH + "x".repeat(65_536)]],
  ["an unknown client", 404, [CODE, "db"]],
  ["another site's request", 403, [CODE, "mq", { origin: "https://other.example" }]],
])("%s is refused with %i", async (_, status, request) => {
  expect((await post(...request)).status).toBe(status);
  expect(received).toEqual([]);
});

it.each<[Reply, number, string]>([
  [[401, '{"error":"invalid_client","error_description":"hunter2 has expired"}'], 400, "invalid_client"],
  [[400, "<p>hunter2"], 502, "temporarily_unavailable"],
  [[307, "{}"], 502, "temporarily_unavailable"],
])("the provider's %j becomes %i, without the secret", async (given, status, error) => {
  reply = given;
  const response = await post(CODE);
  expect(response.status).toBe(status);
  expect(await response.json()).toEqual({ error, error_description: expect.not.stringContaining("hunter") });
  expect(received).toHaveLength(1);
});

it("the secret is not sent to an endpoint without TLS", async () => {
  // The gateway's own port would answer with a 401, which becomes a 400.
  tokenEndpoint = `${url}/api/whoami`;
  expect((await post(CODE)).status).toBe(502);
});

it("at most 32 requests wait for the provider", async () => {
  const held = Promise.withResolvers<Reply>();
  reply = held.promise;
  const requests = Array.from({ length: 33 }, () => post(CODE));
  expect((await Promise.race(requests)).status).toBe(503);
  held.resolve([200, "{}"]);
  await Promise.all(requests);
  expect((await post(CODE)).status).toBe(200);
});
