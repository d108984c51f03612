import { fake } from "@amqp/harness/fake.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { BlockedPublishers } from "../src/health/blocked.ts";

it.each([
  [20, false],
  [90, true],
])("a length limit that refuses a publisher for %i seconds is harm: %s", (seconds, expected) => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const end = performance.now() + 1000 * seconds;
  const client = {
    user: "app",
    peer: "10.0.0.7:50412",
    clientProperties: { connection_name: undefined, product: undefined },
  };
  const inspector = {
    blockedPublishers: () => [{ queue: "jobs", client, at: Math.min(end, performance.now()), entity: undefined }],
  };
  const blocked = new BlockedPublishers(
    { inspectors: () => [fake({ vhost: "/", inspector, stream: undefined })] },
    60_000,
  );
  const findings = Array.from({ length: 20 }, () => {
    vi.advanceTimersByTime(10_000);
    return blocked.findings(false);
  });
  expect(findings.flat().some(({ isHarm }) => isHarm)).toBe(expected);
  expect(findings.at(-1)).toEqual([]);
});
