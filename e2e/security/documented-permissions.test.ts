// AMQP_AUTH=nats with the nats.conf of docs/operators/nats-accounts.md, and Service Bus with the gateway user of
// docs/operators/deployment.md.
import { afterEach, expect, it } from "vitest";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { app, consumer, DocumentedNats, publisher } from "../harness/nats/documented-nats.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { entityFile } from "../harness/servicebus/entity-file.ts";
import { runScenario } from "../harness/sites/scenario.ts";
import { createNamespace } from "../random/torture/namespaces.ts";

afterEach(releaseAll);

/** The queues `invoices` and `wait` send their dead letters to `dead`. */
async function start(edit = (configuration: string) => configuration) {
  const natsServer = await DocumentedNats.start();
  await natsServer.edit(edit);
  const gateway = await bootGateway({ env: natsServer.env });
  const open = async (user: typeof app) => await channelOf(await login(gateway.port, user));
  const admin = await open(app);
  await admin.assertExchange("orders", "fanout");
  await admin.assertExchange("dlx", "fanout");
  await admin.assertQueue("dead");
  await admin.bindQueue("dead", "dlx", "");
  await admin.assertQueue("invoices", { deadLetterExchange: "dlx" });
  await admin.bindQueue("invoices", "orders", "");
  await admin.assertQueue("wait", { deadLetterExchange: "dlx", messageTtl: 50 });
  const nextDeadLetter = async () => `${(await until(() => admin.get("dead", { noAck: true }))).content}`;
  return { natsServer, gateway, open, admin, nextDeadLetter };
}

it("runs the scenario, and dead-letters what a user without publish permissions rejects", async () => {
  const { gateway, open, nextDeadLetter } = await start();
  const [publishing, consuming] = [await open(publisher), await open(consumer)];
  await runScenario({ port: gateway.port, protocols: ["amqp091", "amqp10"], logins: { admin: app } });
  await publish(publishing, "orders", "", "poison");
  consuming.reject(await until(() => consuming.get("invoices")), false);
  expect(await nextDeadLetter()).toBe("poison");
});

it("runs the scenario of all three protocols as the documented gateway user", async () => {
  const namespace = await createNamespace("restricted-user", true);
  const nats = await startNats(namespace.nats);
  const env = { ...namespace.env, NATS_URL: nats.url, AMQP_SERVICEBUS_CONFIG: entityFile([]) };
  const gateway = await bootGateway({ env });
  await runScenario({ port: gateway.port });
  expect((await fetch(`http://127.0.0.1:${gateway.port}/$reset?namespace=run-1`, { method: "POST" })).status).toBe(200);
  expect(gateway.lines.filter(({ msg }) => /violation/i.test(msg))).toEqual([]);
});

it("keeps a dead letter that the gateway's login may not publish, and disconnects nobody", async () => {
  const { natsServer, gateway, admin, nextDeadLetter } = await start((text) => text.replace(/^ *"amqp\.>"$/m, ""));
  await publish(admin, "", "wait", "expired");
  await until(() => JSON.stringify(gateway.lines).includes("permit the gateway's NATS login to publish to amqp.>"));
  await publish(admin, "orders", "", "rejected");
  admin.reject(await until(() => admin.get("invoices")), false);
  expect((await admin.checkQueue("dead")).messageCount).toBe(0);
  await natsServer.edit((text) => text);
  expect([await nextDeadLetter(), await nextDeadLetter()].sort()).toEqual(["expired", "rejected"]);
});

it("refuses a dead-letter target that the declaring user may neither publish to nor declare", async () => {
  const allow = ["$KV.amqp.q.mine", "$KV.amqp.x.own", "amqp.dlx.>", "amqp.orders.one", "$SYS.REQ.USER.INFO"];
  const user = `{ user: narrow, password: p, permissions { publish { allow: ${JSON.stringify(allow)} } } }`;
  const { open } = await start((text) => text.replace("users: [", () => `users: [ ${user}`));
  const declare = async (deadLetterExchange: string, key?: string) => {
    const channel = await open({ user: "narrow", password: "p" });
    await channel.assertQueue("mine", { deadLetterExchange, ...(key && { deadLetterRoutingKey: key }) });
    await channel.deleteQueue("mine");
  };
  await expect(declare("orders")).rejects.toThrow(/403.*amqp\.orders\.>/);
  await expect(declare("", "invoices")).rejects.toThrow(/403.*amqp\._\.invoices/);
  await expect(declare("")).rejects.toThrow(/403/);
  await declare("orders", "one");
  await declare("dlx");
  await declare("own");
});
