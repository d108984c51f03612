// A port that accepts only tokens refuses a right password. The control socket stays open to the operator.
import { join } from "node:path";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { KeyServer, signing, token } from "../../../../packages/protocols/test/auth/issuer.ts";
import { call } from "../../src/cli/rabbitmqctl/api.ts";
import { error } from "../config/parsed.ts";
import { Managed } from "../managed.ts";

const key = await signing("one");
let socket: string;
let api: Managed;
beforeAll(async () => {
  const keys = await KeyServer.start(key.jwk);
  socket = process.platform === "win32" ? "" : join(temporaryFolder("control"), "socket");
  api = await Managed.boot({
    AMQP_OAUTH: JSON.stringify({ resource_server_id: "amqp", jwks_uri: keys.url }),
    AMQP_MANAGEMENT_TOKENS_ONLY: "1",
    AMQP_MANAGEMENT_READ_ONLY: "1",
    AMQP_CONTROL_SOCKET: socket,
  });
  return () => keys.stop();
});

it("refuses a password", async () => {
  expect(await api.ask("GET", "whoami")).toMatchObject({
    status: 401,
    body: { reason: "only a Bearer token is accepted" },
  });
});

it.for([
  [{}, 200],
  [{ aud: "other" }, 401],
  [{ exp: 1 }, 401],
  [{ exp: undefined }, 401],
  [{ nbf: 2 ** 32 }, 401],
  [{ scope: "amqp.tag:management" }, 403],
  [{ scope: "else.tag:administrator" }, 401],
  [{ scope: "", sub: "admin" }, 401],
] as const)("answers an administrator's token with %o by %i", async ([claims, status]) => {
  const authorization = `Bearer ${await token(key, { scope: "amqp.tag:administrator", ...claims })}`;
  expect((await api.ask("GET", "users", undefined, { authorization })).status).toBe(status);
});

it.skipIf(process.platform === "win32")(
  "lets only the operator change a read-only API through the control socket",
  async () => {
    vi.stubEnv("AMQP_CONTROL_SOCKET", socket);
    onTestFinished(() => void vi.unstubAllEnvs());
    await expect(call("PUT vhosts/new", {}, { authorization: `Basic ${btoa("admin:secret")}` })).rejects.toThrow(
      "read-only",
    );
    await call("PUT vhosts/new", {});
    expect(await call("GET vhosts/new")).toMatchObject({ name: "new" });
  },
);

it.for(["AMQP_MANAGEMENT_TOKENS_ONLY", "AMQP_OAUTH_ONLY", "AMQP_OAUTH_STORED_RIGHTS"])("%s needs OAuth 2", (name) => {
  expect(error([], { AMQP_MANAGEMENT_PORT: "0", [name]: "1" })).toContain("OAuth 2 is not configured");
});
