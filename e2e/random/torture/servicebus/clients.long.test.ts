import { encodeMessage } from "@amqp/codec10";
import { ServiceBusClient } from "@azure/service-bus";
import { expect, it, onTestFinished, vi } from "vitest";
import { startProxy } from "../../../harness/faults/proxy.ts";
import { startNats } from "../../../harness/nats/server.ts";
import { until } from "../../../harness/patience.ts";
import { connect, connectionString, putToken, startNamespace } from "../../../harness/servicebus/namespace.ts";
import { Transactor } from "../../../harness/transactor.ts";
import { TENANT } from "../namespaces.ts";
import { move, QUEUE, receiveSessions, SESSIONS } from "./clients.ts";
import { Ledger } from "./ledger.ts";

it("does not count a message that the SDK returns after it has given up the session", async () => {
  const nats = await startNats();
  const queues = [{ Name: SESSIONS, Properties: { RequiresSession: true, LockDuration: "PT5M" } }];
  const gateway = await startNamespace(queues, { env: { NATS_URL: nats.url } });
  const proxy = await startProxy("127.0.0.1", gateway.port);
  const slow = new ServiceBusClient(connectionString(proxy.port), { retryOptions: { maxRetries: 0 } });
  onTestFinished(async () => {
    await slow.close();
    await Promise.all([proxy.close(), gateway.stop()]);
    await nats.stop();
  });
  const other = connect(connectionString(gateway.port));
  const ledger = new Ledger(() => false);
  const entry = ledger.sending("a");
  await other.createSender(SESSIONS).sendMessages({ messageId: entry.id, body: entry.id, sessionId: "a" });

  // The message and the answer to the drain are delayed, so the SDK closes its link.
  const accepted = vi.spyOn(ledger, "accepted").mockImplementation(() => {
    proxy.stall(["to-client"]);
    return () => undefined;
  });
  const stopping = new AbortController();
  const place = { gateway: 0, port: proxy.port, keyName: undefined, ledger, stop: stopping.signal };
  const working = receiveSessions(slow, place).catch(() => undefined);
  await until(() => accepted.mock.calls.length > 0);
  stopping.abort();
  const session = await until(() => other.acceptSession(SESSIONS, "a").catch(() => false as const));
  const message = await until(async () => (await session.receiveMessages(1))[0] ?? false);
  await session.completeMessage(message);
  ledger.received(message, 0).isCompleted = true;
  proxy.stall([]);
  await working;
  expect(ledger.violations).toEqual([]);
});

it("attaches links only after its token is accepted, which takes time in a new namespace", async () => {
  const gateway = await startNamespace([{ Name: QUEUE }], { env: { AMQP_STREAM_PER_VHOST: "1" } });
  onTestFinished(() => gateway.stop());
  const client = await Transactor.connect(gateway.port, putToken(gateway.port, TENANT));
  onTestFinished(() => client.destroy());
  const link = await client.sender(QUEUE);
  const sent = client.sendOctets(link, encodeMessage({ body: Buffer.from("first") }));
  expect(await Promise.race([sent, client.ended(link)])).toEqual({ type: "accepted" });
});

it("fails instead of waiting when the gateway refuses the links for its transactions", async () => {
  const gateway = await startNamespace([]);
  onTestFinished(() => gateway.stop());
  const ledger = new Ledger(() => false);
  const place = { gateway: 0, port: gateway.port, keyName: undefined, ledger, stop: new AbortController().signal };
  await expect(move(place)).rejects.toMatchObject({ condition: "amqp:not-found" });
});
