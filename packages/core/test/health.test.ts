/** When the doors are closed, and when they are opened again. */

import { quietLog } from "@amqp/harness/fake.ts";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { Health } from "../src/host/health.ts";

const TIMEOUT = 50;
const pass = (milliseconds: number): Promise<unknown> => vi.advanceTimersByTimeAsync(milliseconds);
let told: string[];
let health: Health;

beforeEach(() => {
  vi.useFakeTimers();
  told = [];
  health = new Health(quietLog, TIMEOUT);
  health.join({
    blocked: (reason) => told.push(reason === undefined ? "unblocked" : `blocked: ${reason}`),
    writable: () => told.push("room"),
    closing: (reason) => told.push(`closing: ${reason}`),
    serving: () => told.push("serving"),
  });
});

afterEach(() => {
  vi.useRealTimers();
});

describe("a NATS server that is away", () => {
  test("for a moment blocks publishers, no more", async () => {
    health.disconnected();
    health.reconnected(true);
    await pass(TIMEOUT * 2);
    expect(told).toEqual(["blocked: JetStream is unavailable", "unblocked"]);
  });

  test("for too long closes the doors, until all is well again", async () => {
    health.disconnected();
    health.leaseLost();
    await pass(TIMEOUT * 2);
    expect(told.splice(0)).toEqual([
      "blocked: JetStream is unavailable",
      "closing: JetStream is unavailable for too long; connect again when it is back",
    ]);
    health.reconnected(false);
    expect(told.splice(0)).toEqual(["unblocked"]);
    health.leaseHeld();
    expect(told).toEqual(["serving"]);
  });

  test("again and again gets its time each time", async () => {
    for (let round = 0; round < 3; round++) {
      health.disconnected();
      await pass(TIMEOUT * 0.6);
      health.reconnected(false);
    }
    expect(told.filter((line) => line.startsWith("closing"))).toEqual([]);
  });
});

describe("a presence that cannot be kept", () => {
  test("for too long closes the doors, although NATS is there", async () => {
    health.leaseLost();
    await pass(TIMEOUT * 2);
    health.leaseHeld();
    expect(told).toEqual(["closing: this gateway cannot renew its lease in JetStream; connect again", "serving"]);
  });

  test("counts from the trouble's beginning: a NATS server that is back first starts no new time", async () => {
    health.disconnected();
    health.leaseLost();
    await pass(TIMEOUT * 0.6);
    health.reconnected(false);
    await pass(TIMEOUT * 0.8);
    expect(told.at(-1)).toMatch("this gateway cannot renew its lease");
  });
});

test("of several reasons the first one stands until it ends", () => {
  health.full(true);
  health.leaderless(true);
  health.disconnected();
  health.reconnected(false);
  health.leaderless(false);
  health.full(false);
  expect(told).toEqual([
    "blocked: the stream is full",
    "blocked: the stream has no leader",
    "blocked: JetStream is unavailable",
    "blocked: the stream has no leader",
    "blocked: the stream is full",
    "unblocked",
  ]);
});
