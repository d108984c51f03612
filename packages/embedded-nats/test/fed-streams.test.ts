/** Fed streams are sought at every removal and twice a second, which must not read the file of each stream queue. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { createFedStreamsSync } from "../src/disk/fed-streams.ts";
import { streamsFolder } from "../src/disk/layout.ts";

const OWNED = { metadata: { "amqp-stream": "AMQP", "amqp-bucket": "amqp" } };
const STREAMS = { AMQP: OWNED, AMQP_Q_events: OWNED, JOBS: {} };

it("notices new sources at once, but those of the broker's further streams only within a minute", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const dataDir = temporaryFolder("fed");
  const configure = (more: object): void => {
    for (const [name, config] of Object.entries(STREAMS)) {
      const folder = join(streamsFolder(dataDir), name);
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, "meta.inf"), JSON.stringify({ name, ...config, ...more }));
    }
  };
  const synced: string[] = [];
  const sync = createFedStreamsSync(dataDir, async (stream) => void synced.push(stream));
  const syncedNow = () => sync().then(() => synced.splice(0).sort());

  configure({});
  expect(await syncedNow()).toEqual([]);
  configure({ sources: [{ name: "OTHER" }] });
  expect(await syncedNow()).toEqual(["AMQP", "JOBS"]);
  vi.advanceTimersByTime(60_000);
  expect(await syncedNow()).toEqual(["AMQP", "AMQP_Q_events", "JOBS"]);
});
