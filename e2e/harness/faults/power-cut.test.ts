// Tests that use the disk prove nothing unless a cut really drops unsynced data.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";
import { mountDisk, whyNoDisk } from "./power-cut.ts";

it("a power cut keeps synced data and drops cached data", async ({ skip }) => {
  const reason = await whyNoDisk();
  skip(reason !== undefined, reason);
  const disk = await mountDisk();
  // The kernel may write cached data at any time, for example when another program calls sync.
  let attempt = 0;
  await expect
    .poll(async () => {
      const [synced, cached] = [join(disk.path, `synced-${++attempt}`), join(disk.path, `cached-${attempt}`)];
      writeFileSync(synced, "synced", { flush: true });
      writeFileSync(cached, "cached");
      await disk.commitJournal();
      await disk.cutPower();
      return [readFileSync(synced, "utf8"), readFileSync(cached, "utf8")];
    })
    .toEqual(["synced", ""]);
  await disk.release();
  expect(readFileSync("/proc/mounts", "utf8")).not.toContain(dirname(disk.path));
  expect(existsSync(dirname(disk.path))).toBe(false);
});
