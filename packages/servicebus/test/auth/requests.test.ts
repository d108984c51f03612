// A token opens only its own scope and namespace, and each management operation needs its right.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { identify } from "../../src/auth/identities.ts";
import { authorizePassword } from "../../src/auth/sas.ts";
import { openCbs } from "../../src/links/cbs.ts";
import { LockJobs } from "../../src/links/jobs.ts";
import { openManagement } from "../../src/links/management.ts";

it.for([
  [{}, 202],
  [{ scope: "other" }, 401],
  [{ entity: "other" }, 401],
  [{ namespace: "bank" }, 401],
] as const)("a token with %j, put for q in the namespace shop, is answered %i", async ([fields, status]) => {
  const authorizations = { namespace: "shop", grant: vi.fn(), found: vi.fn() };
  const context = {
    authorize: async () => ({ scope: "", namespace: "shop", entity: undefined, ...fields }),
    exists: async () => true,
    refused: vi.fn(),
    notFound: vi.fn(),
    accepted: vi.fn(),
  };
  const request = { operation: "put-token", properties: [["name", "sb://localhost/q"]], body: "token" };
  expect(await openCbs(fake(authorizations), fake(context)).answer(fake(request))).toMatchObject({ status });
  expect([authorizations.grant.mock.calls.length, context.refused.mock.calls.length]).toEqual(
    status === 202 ? [1, 0] : [0, 1],
  );
});

it.for([
  ["Send", ["schedule-message", "cancel-scheduled-message"]],
  [
    "Listen",
    ["peek-message", "receive-by-sequence-number", "batch-delete-messages", "update-disposition", "renew-lock"],
  ],
  ["Listen", ["renew-session-lock", "set-session-state", "get-session-state", "get-message-sessions"]],
] as const)("the right %s is needed for %j", async ([right, operations]) => {
  const authorizations = { check: (_: string, needed: string) => `lacks ${needed}`, namespace: undefined };
  const node = openManagement(
    fake({
      path: "q",
      authorizations,
      store: { catchUp: vi.fn() },
      records: { get: () => ({}) },
      connection: { recordError: vi.fn(), signal: undefined },
      node: { sessions: undefined },
      transactions: {},
      jobs: new LockJobs(),
    }),
  );
  for (const name of operations)
    expect(
      await node.answer(fake({ operation: `com.microsoft:${name}`, body: null, transaction: undefined })),
      name,
    ).toMatchObject({
      status: 401,
      description: `lacks ${right}`,
    });
});

it.for([
  [{ oid: "app" }, true],
  [{ sub: "app" }, true],
  [{ oid: "other", sub: "app" }, false],
  [{}, false],
] as const)("the claims %j have the rights of the identity app: %s", async ([claims, isKnown]) => {
  const answer = await identify(async () => ({ claims, expiresAt: 7 }), [{ id: "app", rights: ["Send"] }])("token");
  expect(answer).toEqual(
    isKnown ? expect.objectContaining({ rights: ["Send"], expiresAt: 7 }) : expect.stringContaining("has no rights"),
  );
});

it.for([
  ["app", "secret", [{ namespace: "shop", entity: "q" }]],
  ["app", "wrong", []],
  ["other", "secret", []],
] as const)("the login %s with the entity key '%s' opens %j", ([user, password, opened]) => {
  const keys = ["shop", "bank"].map((namespace) => ({
    name: "app",
    key: "secret",
    rights: [],
    namespace,
    entity: "q",
  }));
  expect(authorizePassword(user, password, [], keys)).toMatchObject(opened);
});
