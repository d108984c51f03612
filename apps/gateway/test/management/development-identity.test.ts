// The development identity serves only this machine, and gives a token only for its secret.

import { ManagedIdentity } from "@amqp/admin/managed-identity";
import { fake } from "@amqp/harness/fake.ts";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { expect, it, vi } from "vitest";
import { error } from "../config/parsed.ts";

it.for([
  [{ AMQP_HOST: "0.0.0.0", AMQP_ALLOW_ANONYMOUS: "1" }, "only on a loopback address"],
  [{ AMQP_TRUSTED_PROXIES: "127.0.0.1" }, "cannot be combined"],
  [{ AMQP_JWT_ISSUER: "issuer" }, "cannot be combined"],
] as const)("is refused with %j", ([env, reason]) => {
  expect(error([], { AMQP_SERVICEBUS_DEVELOPMENT_IDENTITY: "1", ...env })).toContain(reason);
});

it.for([
  [{}, 200],
  [{ headers: { "x-identity-header": undefined } }, 401],
  [{ headers: { "x-identity-header": "wrong" } }, 401],
  [{ method: "POST" }, 405],
  [{ url: "/msi/token?resource=https://other.test" }, 400],
] as const)("answers a request with %j by %i", async ([change, status]) => {
  const identity = await ManagedIdentity.open(temporaryFolder("identity"));
  const headers = { "x-identity-header": identity.variables("").IDENTITY_HEADER };
  const request = {
    method: "GET",
    url: "/msi/token?resource=https://servicebus.azure.net",
    headers,
    resume: vi.fn(),
    ...change,
  };
  const response = { writeHead: vi.fn(), end: vi.fn() };
  identity.answer(fake(request), fake(response));
  expect(response.writeHead.mock.lastCall?.[0]).toBe(status);
  expect(response.end.mock.lastCall?.[0].includes("access_token")).toBe(status === 200);
});
