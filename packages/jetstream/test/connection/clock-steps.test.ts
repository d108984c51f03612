import { startNats } from "@amqp/harness/nats/server.ts";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { sharedBy } from "../../src/connection/connection.ts";

afterEach(() => void vi.restoreAllMocks());

it("a connection returns after the machine's clock has been set back by an hour", async () => {
  const server = await startNats();
  onTestFinished(() => server.stop());
  const connection = await server.connect({ reconnectTimeWait: 10 });
  sharedBy(connection);
  const { now } = Date;
  vi.spyOn(Date, "now").mockImplementation(() => now() - 3_600_000);
  const former = connection.info?.client_id ?? 0;
  await connection.reconnect();
  await expect.poll(() => connection.info?.client_id).toBeGreaterThan(former);
  await connection.close();
});
