// A permission that NATS has not confirmed is not granted, and a limit counts all gateways.

import { fake, real } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { Access } from "../../src/host/access.ts";
import { VirtualHostConnectionLimit } from "../../src/host/connection-limit.ts";
import { NatsPermissions } from "../../src/nats/logins/permissions.ts";

const permissionsWith = (request: () => Promise<object>) =>
  new NatsPermissions(
    fake({
      connection: { request, flush: async () => undefined },
      stream: "S",
      bucket: "b",
      timeoutMs: 1,
      domain: undefined,
    }),
  );

it.for([
  [{}, true],
  [{ allow: ["amqp.>"] }, true],
  [{ allow: ["amqp.x.one"] }, false],
  [{ allow: ["amqp.>"], deny: ["amqp.x.secret"] }, false],
  [undefined, false],
] as const)("the permissions %j cover amqp.x.>: %s", async ([publish, isPermitted]) => {
  const permissions = permissionsWith(async () => ({
    json: () => ({ data: publish && { permissions: { publish: real(publish) } } }),
  }));
  expect(await permissions.publish("amqp.x.>")).toBe(isPermitted ? undefined : "amqp.x.>");
});

it.for(["configure", "read", "publish"] as const)("a failed check grants no right to %s", async (right) => {
  await expect(permissionsWith(() => Promise.reject(new Error("away")))[right]("q")).rejects.toMatchObject({
    name: "PermissionUnknown",
  });
});

it.for([
  [{ exchange: "x", key: "own" }, true],
  [{ exchange: "x", key: "other" }, false],
  [{ exchange: "x" }, false],
  [{ exchange: "" }, false],
] as const)(
  "a login that may publish only single keys may send dead letters to %j: %s",
  async ([target, isPermitted]) => {
    const permissions = {
      publish: async (subject: string) => (["x", "x.own"].includes(subject) ? undefined : subject),
      configure: async () => "denied",
      forward: undefined,
    };
    const toRoute = (exchange: string, key: string) => ({ subject: key === "" ? exchange : `${exchange}.${key}` });
    const refusal = await new Access(fake(permissions), fake({ toRoute }), vi.fn()).mayForward("queue", "q", target);
    expect(refusal?.name).toBe(isPermitted ? undefined : "not-permitted");
  },
);

it.for([
  [-1, true],
  [4, true],
  [3, false],
  [0, false],
] as const)(
  "a virtual host with three connections on two gateways and a limit of %i admits another: %s",
  async ([maxConnections, isAdmitted]) => {
    const context = { topology: { settings: () => ({ metadata: { maxConnections } }) } };
    const limit = new VirtualHostConnectionLimit(
      fake({
        context,
        inspector: { connectionsElsewhere: async () => 2 },
        clients: { connectionCount: 1 },
      }),
    );
    await limit.countElsewhere();
    expect(limit.checkConnection()?.name).toBe(isAdmitted ? undefined : "too-many-connections");
  },
);
