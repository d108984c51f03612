// Pausing and resuming a queue, in a real browser.
import { describe, expect, it } from "vitest";
import { act, faultsOf, withoutBrowser } from "./browser.ts";
import { usePageSite } from "./site.ts";

describe.skipIf(withoutBrowser !== undefined)("a queue's page", () => {
  const site = usePageSite();

  it("pauses and resumes the queue, and the list shows the pause", async () => {
    await site.fill("jobs", ["job"]);
    const page = await site.open("queues/%2F/jobs");
    expect(await act(page, "Pause")).toBe("Paused the queue jobs.");
    expect(await site.channel.get("jobs")).toBe(false);
    const list = await site.open("queues");
    await list.getByRole("row", { name: /jobs/ }).getByText("paused", { exact: true }).waitFor();
    expect(await faultsOf(page)).toEqual([]);
    expect(await act(page, "Resume paused queue")).toBe("Resumed the queue jobs.");
    expect(await site.channel.get("jobs")).toMatchObject({ content: Buffer.from("job") });
  });
});
