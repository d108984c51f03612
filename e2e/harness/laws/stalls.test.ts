import { expect, it } from "vitest";
import type { Fault } from "./history.ts";
import { nothingStalls } from "./stalls.ts";

const line = (seconds: number, msg: string, queue = "q") => ({
  gateway: 0,
  at: seconds * 1_000,
  text: JSON.stringify({ msg, vhost: "/", queue }),
});
const fault = (kind: Fault["kind"], target: number, from: number, until: number): Fault => ({
  kind,
  target,
  from: from * 1_000,
  until: until * 1_000,
});

it.for([
  ["a queue is stalled: it has ready messages", "a queue is no longer stalled"],
  ["a due message is more than 30 s late", "due messages are no longer late"],
])("judges the warning '%s' by 30 healthy seconds", ([raised = "", cleared = ""]) => {
  const breaches = (clearedAt: number, ...faults: Fault[]): number =>
    nothingStalls([line(100, raised), line(101, cleared, "other"), line(clearedAt, cleared)], faults).length;
  expect(breaches(105)).toBe(1);
  expect(breaches(105, fault("gateway-kill", 1, 80, 90))).toBe(1);
  expect(breaches(105, fault("nats-kill", -1, 80, 90))).toBe(0);
  expect(breaches(121, fault("storage-full", -1, 80, 90))).toBe(1);
  expect(breaches(121, fault("server-kill", -1, 80, 90), fault("gateway-kill", 0, 110, 112))).toBe(0);
});
