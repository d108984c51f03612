import { checkLogged } from "@amqp/harness/fake.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { AlarmWatch, followAlarms } from "../../src/util/alarms.ts";

async function raise(stream: string): Promise<void> {
  const log = {
    debug: vi.fn(checkLogged),
    info: vi.fn(checkLogged),
    warn: vi.fn(checkLogged),
    error: vi.fn(checkLogged),
  };
  const watch = new AlarmWatch("stream-unavailable", log, async () => [{ stream }], 1);
  onTestFinished(() => watch.close());
  await expect.poll(() => watch.raised.size).toBe(1);
}

it("a broker lists its own alarms, and none of an earlier broker in this process", async () => {
  await raise("earlier");
  const alarms = followAlarms();
  await raise("own");
  expect(alarms()).toEqual([{ kind: "stream-unavailable", labels: { stream: "own" } }]);
});
