// The sweep for schedules that NATS has not released, on a real nats-server.

import { setTimeout as sleep } from "node:timers/promises";
import { checkLogged } from "@amqp/harness/fake.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { PATIENCE, until } from "@amqp/harness/patience.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { clientRequests, StreamRequests } from "../src/index.ts";
import { OverdueSchedules } from "../src/stream/overdue.ts";

/** The guarantee for a due message while NATS runs. */
const MAX_LATENESS_MS = 30_000;
const ELECTION_MS = 4_000;

it("releases an overdue message in time after a search that had to wait for NATS", async () => {
  const server = await startNats();
  onTestFinished(() => server.stop());
  const requests = clientRequests(await server.connect(), { timeout: PATIENCE });
  const stream = new StreamRequests(requests, "LATER");
  await stream.create({ subjects: ["scheduled", "due"], allow_msg_schedules: true, allow_rollup_hdrs: true });
  const headers = { "Nats-Schedule": "@at 2100-01-01T00:00:00Z", "Nats-Schedule-Target": "due" };
  await requests.publish("scheduled", Buffer.from("x"), { headers });
  // By this clock, NATS has missed the schedule.
  vi.spyOn(stream, "info").mockResolvedValue({ ...(await stream.info()), ts: "2100-01-02T00:00:00Z" });
  vi.spyOn(stream, "nextAbove").mockImplementationOnce((...query) =>
    sleep(ELECTION_MS).then(() => stream.nextAbove(...query)),
  );
  const log = {
    debug: vi.fn(checkLogged),
    info: vi.fn(checkLogged),
    warn: vi.fn(checkLogged),
    error: vi.fn(checkLogged),
  };
  const schedules = new OverdueSchedules({ stream, filter: "scheduled", publishing: requests.connection, log });
  onTestFinished(() => schedules.close());
  await until(() => schedules.overdue.length === 1);
  await until(() => schedules.overdue.length === 0, MAX_LATENESS_MS);
  expect([...(await stream.subjects())]).toEqual([["due", 1]]);
});
