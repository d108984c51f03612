// Azure's REST messaging on two gateways, beside the JavaScript SDK.

import { once } from "node:events";
import { request } from "node:http";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import { beforeAll, expect, it, onTestFinished } from "vitest";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { tokenFor } from "../harness/servicebus/entity-file.ts";
import { connect, connectionString, startNamespace } from "../harness/servicebus/namespace.ts";

const BATCH = { "Content-Type": "application/vnd.microsoft.servicebus.json" };

let gateway: BootedGateway;

beforeAll(async () => {
  const queues = [
    ...["sent", "read", "a/locked", "waited", "stopped", "empty", "spared"].map((Name) => ({ Name })),
    { Name: "sessions", Properties: { RequiresSession: true } },
    { Name: "off", Properties: { Status: "Disabled" } },
  ];
  const topics = [{ Name: "topic", Subscriptions: [{ Name: "s" }] }];
  gateway = await startNamespace(queues, { env: { AMQP_SERVICEBUS_TIER: "standard" } }, topics);
});

const startOther = (): Promise<BootedGateway> =>
  bootGateway({ env: { NATS_URL: gateway.natsUrl, AMQP_SERVICEBUS: "1" } });

function call(method: string, path: string, init: RequestInit = {}, port: number = gateway.port): Promise<Response> {
  return fetch(`http://127.0.0.1:${port}${path}`, {
    ...init,
    method,
    headers: { Authorization: tokenFor(port).token, ...init.headers },
  });
}

const propertiesOf = (response: Response): unknown => JSON.parse(response.headers.get("BrokerProperties") ?? "");
const lockOf = (response: Response): string => new URL(response.headers.get("Location") ?? "").pathname;

async function untilWaiting(queue: string, count: number): Promise<void> {
  const nats = await connectNats({ servers: gateway.natsUrl });
  onTestFinished(() => nats.close());
  const { consumers } = await jetstreamManager(nats);
  await expect.poll(async () => (await consumers.info("AMQP_SB", queue)).num_waiting).toBe(count);
}

it("sends a message with its properties, now or scheduled", async () => {
  const later = new Date("2100-01-01T00:00:00Z");
  for (const more of [{}, { ScheduledEnqueueTimeUtc: later.toUTCString() }]) {
    const BrokerProperties = JSON.stringify({ Label: "M1", MessageId: "id", TimeToLive: 600, ...more });
    const headers = { BrokerProperties, "Content-Type": "text/plain", Priority: "High", Customer: '"12"', Count: "3" };
    expect((await call("POST", "/sent/messages", { headers, body: "hello" })).status).toBe(201);
  }
  const [now, scheduled] = await connect(connectionString(gateway.port)).createReceiver("sent").peekMessages(2);
  expect(now).toMatchObject({
    body: Buffer.from("hello"),
    subject: "M1",
    messageId: "id",
    timeToLive: 600_000,
    contentType: "text/plain",
  });
  expect(now?.applicationProperties).toEqual({ Priority: "High", Customer: "12", Count: 3 });
  expect(scheduled).toMatchObject({ state: "scheduled", scheduledEnqueueTimeUtc: later });
});

it("sends a batch to a topic, and receives and deletes from its subscription", async () => {
  const body = JSON.stringify(
    ["a", "b"].map((Body) => ({ Body, BrokerProperties: { Label: Body }, UserProperties: { n: 1 } })),
  );
  expect((await call("POST", "/topic/messages", { headers: BATCH, body })).status).toBe(201);
  for (const Label of ["a", "b"]) {
    const response = await call("DELETE", "/topic/subscriptions/s/messages/head");
    expect([response.status, await response.text(), response.headers.get("n"), propertiesOf(response)]).toMatchObject([
      200,
      Label,
      "1",
      { Label },
    ]);
  }
  expect(await connect(connectionString(gateway.port)).createReceiver("topic", "s").peekMessages(1)).toEqual([]);
});

it("receives a message whose properties are no valid headers", async () => {
  const applicationProperties = { "two words": 1, "Content-Length": 0, text: "ü\r\n" };
  await connect(connectionString(gateway.port))
    .createSender("read")
    .sendMessages({ body: 7, subject: "日本", applicationProperties });
  const response = await call("DELETE", "/read/messages/head");
  expect([await response.text(), JSON.parse(response.headers.get("text") ?? ""), propertiesOf(response)]).toMatchObject(
    ["7", "ü\r\n", { Label: "日本" }],
  );
});

it("locks a message, and renews, unlocks and completes it through any gateway", async () => {
  const other = await startOther();
  for (const { port } of [gateway, other]) {
    await call("POST", "/a/locked/messages", { body: "x" });
    const first = await call("POST", "/a/locked/messages/head");
    expect([first.status, await first.text(), propertiesOf(first)]).toMatchObject([201, "x", { DeliveryCount: 1 }]);
    expect((await call("POST", "/a/locked/messages/head?timeout=0", {}, port)).status).toBe(204);
    for (const [method, status] of [
      ["POST", 200],
      ["PUT", 200],
      ["DELETE", 404],
    ] as const) {
      expect((await call(method, lockOf(first), {}, port)).status).toBe(status);
    }
    const second = await call("POST", "/a/locked/messages/head");
    expect(propertiesOf(second)).toMatchObject({ DeliveryCount: 2 });
    expect((await call("DELETE", lockOf(second), {}, port)).status).toBe(200);
  }
  expect(await connect(connectionString(gateway.port)).createReceiver("a/locked").peekMessages(1)).toEqual([]);
  await other.stop();
});

it("waits for a message, but not for a client that has left", async () => {
  const leaving = new AbortController();
  call("DELETE", "/waited/messages/head?timeout=900", { signal: leaving.signal }).catch(() => undefined);
  await untilWaiting("waited", 1);
  leaving.abort();
  await untilWaiting("waited", 0);
  const waiting = call("DELETE", "/waited/messages/head?timeout=900");
  await untilWaiting("waited", 1);
  await call("POST", "/waited/messages", { body: "x" });
  expect(await (await waiting).text()).toBe("x");
});

it("ends a wait when the gateway stops", async () => {
  const other = await startOther();
  const waiting = call("DELETE", "/stopped/messages/head?timeout=900", {}, other.port);
  await untilWaiting("stopped", 1);
  const [response] = await Promise.all([waiting, other.stop()]);
  expect(response.status).toBe(204);
});

it("checks the token's rights and namespace", async () => {
  const authorizationRules = [
    { claimType: "SharedAccessKey", keyName: "own", accessRights: ["Send" as const], primaryKey: "one" },
  ];
  await new ServiceBusAdministrationClient(connectionString(gateway.port, "SAS_KEY_VALUE", "run-1")).createQueue(
    "keyed",
    { authorizationRules },
  );
  const headers = { Authorization: tokenFor(gateway.port, "one", "own").token };
  expect((await call("POST", "/keyed/messages", { headers })).status).toBe(201);
  expect((await call("DELETE", "/keyed/messages/head", { headers })).status).toBe(401);
  for (const path of ["keyed", "run-1:keyed"])
    expect((await call("DELETE", `/${path}/messages/head`)).status).toBe(410);
});

it.each([
  ["/empty/messages/head?timeout=1", 204, "", {}],
  ["/empty/messages/head?timeout=soon", 400, "timeout", {}],
  ["/missing/messages", 410, "could not be found", {}],
  ["/off/messages", 403, "disabled", {}],
  ["/sessions/messages", 400, "session id", {}],
  ["/sessions/messages/head", 400, "requires sessions", {}],
  ["/topic/messages/head", 400, "topic", {}],
  ["/empty/messages", 400, "BrokerProperties", { headers: { BrokerProperties: "{" } }],
  ["/empty/messages", 400, "TimeToLive", { headers: { BrokerProperties: '{"TimeToLive":-1}' } }],
  ["/empty/messages", 400, "Body", { headers: BATCH, body: '[{"Body":"a"},{"Body":1}]' }],
  ["/empty/messages", 413, "262144", { body: "x".repeat(300_000) }],
  ["/empty/messages", 401, "Unauthorized", { headers: { Authorization: "" } }],
])("POST %s answers %i %s", async (path, status, text, init) => {
  const response = await call("POST", path, init);
  expect([response.status, await response.text()]).toEqual([status, expect.stringContaining(text)]);
});

it.each(["/spared/Subscriptions/..", "/empty/../spared", "/./spared", "/empty/../spared/messages/head"])(
  "a DELETE of %s takes its dots for names, and deletes nothing",
  async (path) => {
    expect((await call("POST", "/spared/messages", { body: "kept" })).status).toBe(201);
    // `fetch` would resolve the dots itself.
    const headers = { Authorization: tokenFor(gateway.port).token };
    const deletion = request({ host: "127.0.0.1", port: gateway.port, method: "DELETE", path, headers });
    const [response] = await once(deletion.end(), "response");
    expect(response.resume().statusCode).toBeGreaterThanOrEqual(400);
    expect(await (await call("DELETE", "/spared/messages/head?timeout=5")).text()).toBe("kept");
  },
);
