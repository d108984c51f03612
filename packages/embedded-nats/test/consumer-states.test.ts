/** A saved state goes back only to the consumer that has lost it. Another consumer would skip messages with it. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { needs } from "@amqp/harness/platform.ts";
import { expect, it } from "vitest";
import { ConsumerStates } from "../src/disk/consumer-states.ts";
import { streamsFolder } from "../src/disk/layout.ts";

it.each([
  ["restores an empty state", { "o.dat": "" }, "saved"],
  ["restores a state that is filled with zeros", { "o.dat": "\0\0\0" }, "saved"],
  ["keeps a later state", { "o.dat": "later" }, "later"],
  ["gives no state to a later consumer of the same name", { "o.dat": "", "meta.sum": "other" }, ""],
  ["gives no state to a consumer that has lost its checksum", { "o.dat": "", "meta.sum": "" }, ""],
  ["ignores a damaged copy", { "o.dat": "", "consumers.json": '[["' }, ""],
])("%s", async (_, damage, expected) => {
  needs("the gateway's own sync of the store");
  const dataDir = temporaryFolder("states");
  const folder = join(streamsFolder(dataDir), "S", "obs", "q");
  const write = (files: Record<string, string>): void => {
    for (const [name, text] of Object.entries(files))
      writeFileSync(join(name.endsWith(".json") ? dataDir : folder, name), text);
  };
  mkdirSync(folder, { recursive: true });
  write({ "meta.inf": "{}", "meta.sum": "first", "o.dat": "saved" });
  await new ConsumerStates(dataDir, async () => undefined).save(new AbortController().signal);
  write(damage);
  expect(new ConsumerStates(dataDir, async () => undefined).restore({ afterPowerCut: true })).toEqual(
    expected === "saved" ? [folder] : [],
  );
  expect(readFileSync(join(folder, "o.dat"), "utf8")).toBe(expected);
});
