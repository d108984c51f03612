// An application's connections may come from another copy of the NATS client than the broker's own.
import { createRequire } from "node:module";
import { startNats } from "@amqp/harness/nats/server.ts";
import { PermissionViolationError } from "@nats-io/nats-core";
import { expect, it, onTestFinished } from "vitest";
import { bytes, NONE, Outcomes, open, until } from "../../core/test/nats/harness.ts";

function loadSecondCopy(): typeof import("@nats-io/transport-node") {
  const require = createRequire(import.meta.url);
  const loaded = Object.entries(require.cache).filter(([path]) => path.includes("@nats-io"));
  for (const [path] of loaded) delete require.cache[path];
  const copy = require("@nats-io/transport-node");
  Object.assign(require.cache, Object.fromEntries(loaded));
  return copy;
}

it("recognises a forbidden publish on a connection of another copy", async () => {
  const client = loadSecondCopy();
  expect(client.PermissionViolationError).not.toBe(PermissionViolationError);
  const user = '{ user: app, password: app, permissions: { publish: { deny: "amqp._.secret" } } }';
  const server = await startNats({ conf: `authorization { users: [${user}] }\nno_auth_user: app` });
  const [publishing, delivering] = await Promise.all([1, 2].map(() => client.connect({ servers: server.url })));
  const { js, close } = await open(server, { ...(publishing && delivering && { publishing, delivering }) });
  onTestFinished(async () => {
    await close();
    await Promise.all([publishing?.close(), delivering?.close()]);
    await server.stop();
  });
  const outcomes = new Outcomes();
  js.publish("amqp._.secret", NONE, [bytes("x")], outcomes, 0);
  expect(await until(() => outcomes.of.get(0) ?? false)).toBe("denied");
});
