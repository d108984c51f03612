import { fake } from "@amqp/harness/fake.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { Monitor, Monitored } from "../src/boot/monitor.ts";

it("shares a health check for a moment, but not across a lapse of the lease", async () => {
  const clock = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  const virtualHost = {
    isConnected: true,
    holdsLease: true,
    streamState: vi.fn(async () => ({})),
    sync: async () => {},
  };
  const monitored = new Monitored();
  monitored.add({ vhost: "/", stream: "AMQP", isWhole: true, isTenant: false, virtualHost: fake(virtualHost) });
  const monitor = new Monitor(fake({ closedPorts: [] }), monitored, undefined);
  expect([await monitor.problems(), await monitor.problems()]).toEqual([[], []]);
  expect(virtualHost.streamState).toHaveBeenCalledTimes(1);
  virtualHost.holdsLease = false;
  expect(await monitor.problems()).toEqual([expect.stringContaining("lease has lapsed")]);
});
