// After a restart of NATS, the connection for deliveries can be back before the queue hears of the restart.
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished, vi } from "vitest";
import { numberOf } from "./client.ts";
import { setStage } from "./stage.ts";

const stage = setStage("reconnect");

it("a get that began before a disconnect delivers nothing until it is known whether NATS has restarted", async () => {
  await stage.publish(1);
  const taken = stage.take();
  const isConnected = vi.spyOn(stage.site.js, "isConnected", "get").mockReturnValue(false);
  onTestFinished(() => isConnected.mockRestore());
  stage.cursor.queues.connectionChanged();
  expect(await Promise.race([taken.then(() => "delivered"), sleep(300, "waiting")])).toBe("waiting");
  isConnected.mockRestore();
  stage.cursor.queues.connectionChanged(true);
  expect(numberOf(await taken)).toBe(0);
});
