// AutoDeleteOnIdle in whole gateways, with an idle limit of a few seconds and sweeps on demand.
import { setTimeout as sleep } from "node:timers/promises";
import { startNats } from "@amqp/harness/nats/server.ts";
import { openBusGateway } from "@amqp/harness/servicebus/bus-gateway.ts";
import { connect } from "@amqp/harness/servicebus/namespace.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { Entities } from "../../src/entities/entities.ts";
import { EntityStream } from "../../src/entity-stream.ts";

const LIMIT_MS = 2_000;

it.for(["a stopped gateway", "a deleted subscription", "a queue's schedule", "a topic's schedule"])(
  "an entity that was used through %s gets its whole idle time",
  async (way) => {
    onTestFinished(() => void vi.restoreAllMocks());
    vi.spyOn(Entities.prototype, "idleLimits").mockReturnValue(new Map([["used", LIMIT_MS]]));
    const opened = vi.spyOn(EntityStream, "open");
    const { url } = await startNats();
    const { administration, connection } = await openBusGateway(url);
    const stream: EntityStream = await opened.mock.results[0]?.value;
    const isTopic = /subscription|topic/.test(way);
    await administration.create(isTopic ? "topic" : "queue", "used", {});
    if (isTopic)
      for (const name of ["a", "b"]) await administration.create("subscription", `used/Subscriptions/${name}`, {});
    await stream.idle.sweep();
    const other = way === "a stopped gateway" ? await openBusGateway(url) : undefined;
    const client = connect(other?.connection ?? connection);
    const usedAt = Date.now() + LIMIT_MS;
    if (way.endsWith("schedule")) await client.createSender("used").scheduleMessages({ body: 1 }, new Date(usedAt));
    else
      await sleep(LIMIT_MS).then(() =>
        client.createReceiver(isTopic ? "used/Subscriptions/a" : "used").peekMessages(1),
      );
    await client.close();
    await other?.close();
    if (way === "a deleted subscription") await administration.delete("used/Subscriptions/a");
    await sleep(Math.max(0, usedAt + LIMIT_MS / 4 - Date.now()));
    await expect.poll(() => stream.idle.sweep().then(() => administration.get("used"))).toBeUndefined();
    expect(Date.now() - usedAt).toBeGreaterThanOrEqual(LIMIT_MS);
  },
);
