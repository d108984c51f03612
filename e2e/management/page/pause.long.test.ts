// Pausing and resuming a queue and a shovel, in a real browser.
import { describe, expect, it } from "vitest";
import { act, faultsOf, withoutBrowser } from "./browser.ts";
import { usePageSite } from "./site.ts";

describe.skipIf(withoutBrowser !== undefined)("the page", () => {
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

  it("pauses and resumes a shovel, and counts the messages that no queue took", async () => {
    await site.fill("outbox", []);
    const value = { "src-uri": "amqp://", "src-queue": "outbox", "dest-uri": "amqp://", "dest-exchange": "amq.topic" };
    await site.http.ask("PUT", "parameters/shovel/%2F/out", { value });
    await site.fill("others", []);
    await site.channel.bindQueue("others", "amq.topic", "other");
    const page = await site.open("shovels");
    const row = page.getByRole("row", { name: /outbox/ });
    expect(await act(page, "Pause the shovel out")).toBe("Paused the shovel out.");
    await row.getByText("paused", { exact: true }).waitFor();
    await site.fill("outbox", ["waits"]);
    expect(await site.channel.checkQueue("outbox")).toMatchObject({ messageCount: 1 });
    expect(await act(page, "Resume the shovel out")).toBe("Resumed the shovel out.");
    await row.getByText("No queue took 1 message.").waitFor();
    expect(await faultsOf(page)).toEqual([]);
  });
});
