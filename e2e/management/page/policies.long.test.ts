// In a real browser, the dialog of a policy foresees the losses that the gateway then causes.
import { describe, expect, it } from "vitest";
import { act, type Fields, stakeOf, withoutBrowser } from "./browser.ts";
import { numbered, usePageSite } from "./site.ts";

interface Case {
  readonly title: string;
  readonly args?: Readonly<Record<string, string>>;
  /** A stored policy that matches the queue too. Its name is `m`. */
  readonly other?: object;
  readonly fields?: Fields;
  readonly lost: number;
}

describe.skipIf(withoutBrowser !== undefined)("the dialog of a policy", () => {
  const site = usePageSite();

  /** Saves a policy for the queue `q`, and resolves to what the dialog has said and to the result. */
  async function save({ args = {}, other, fields }: Omit<Case, "title" | "lost">): Promise<readonly [string, string]> {
    const { channel, http } = site;
    for (const { name } of await http.get("policies")) await http.ask("DELETE", `policies/%2F/${name}`);
    await channel.deleteQueue("q");
    await channel.assertQueue("q", { arguments: args });
    for (const body of numbered(10)) channel.sendToQueue("q", Buffer.from(body));
    await channel.waitForConfirms();
    if (other !== undefined) {
      const policy = { pattern: "^q$", definition: { "max-length": 100 }, ...other };
      expect((await http.ask("PUT", "policies/%2F/m", policy)).status).toBe(201);
    }
    await expect.poll(() => http.get("queues")).toContainEqual(expect.objectContaining({ name: "q", messages: 10 }));
    const page = await site.open("policies/%2F");
    let stake = "";
    const result = await act(page, "New policy", { Name: "z", Pattern: "^q$", ...fields }, async () => {
      stake = await stakeOf(page);
    });
    return [stake, result];
  }

  it.for<Case>([
    { title: "a pattern that ignores case", fields: { Pattern: "(?i)^Q$" }, lost: 7 },
    { title: "a stronger policy that ignores case", other: { pattern: "(?i)^X$", priority: 1 }, lost: 7 },
    { title: "a stronger policy for streams", other: { priority: 1, definition: { "max-age": "1D" } }, lost: 7 },
    { title: "an equal priority and a later name", other: {}, lost: 0 },
    { title: "an equal priority and an earlier name", other: {}, fields: { Name: "a" }, lost: 7 },
    {
      title: "an overflow that a quorum queue lacks",
      args: { "x-queue-type": "quorum" },
      fields: { "+When full": "reject-publish-dlx" },
      lost: 7,
    },
    {
      title: "an overflow that an argument overrides",
      args: { "x-overflow": "drop-head" },
      fields: { "+When full": "reject-publish" },
      lost: 7,
    },
  ])("counts what a length limit drops, with $title", async ({ fields, lost, ...rest }) => {
    const [stake, result] = await save({ ...rest, fields: { "+Max length": "3", ...fields } });
    expect(result).toMatch(/^Saved /);
    await expect.poll(async () => (await site.channel.checkQueue("q")).messageCount).toBe(10 - lost);
    expect(Number(/up to (\d+) messages of: q/.exec(stake)?.[1] ?? 0), stake).toBe(lost);
  });

  it("names a stream that an age limit trims, although a policy for other queues is stronger", async () => {
    const [stake] = await save({
      args: { "x-queue-type": "stream" },
      other: { priority: 1 },
      fields: { "+Max age": "1D" },
    });
    expect(await site.http.get("queues/%2F/q")).toMatchObject({ policy: "z" });
    expect(stake).toContain("older than 24 h will be deleted from: q.");
  });

  const REFUSES = { overflow: "reject-publish" };
  const SHORT = { "max-length": 3 };
  const NEW = { Name: "z", Pattern: "^both$" };
  const IMPORTED = { policies: [{ name: "p", pattern: "^both$", definition: { "message-ttl": 3_600_000 } }] };

  it.for<[button: string, policy: object, operator: object | undefined, fields: Fields, lost: number]>([
    ["Delete the policy p", REFUSES, SHORT, {}, 7],
    ["Edit the policy p", REFUSES, SHORT, { Pattern: "^other$" }, 7],
    ["Import", REFUSES, SHORT, {}, 7],
    ["Delete the operator policy o", REFUSES, SHORT, {}, 0],
    ["New operator policy", { ...SHORT, ...REFUSES }, undefined, { ...NEW, "+When full": "drop-head" }, 7],
    ["New operator policy", REFUSES, undefined, { ...NEW, "+Max length": "3" }, 0],
  ])("%s combines the policy %j with the operator policy %j", async ([button, policy, operator, fields, lost]) => {
    const { channel, http } = site;
    for (const list of ["policies", "operator-policies"])
      for (const { name } of await http.get(list)) await http.ask("DELETE", `${list}/%2F/${name}`);
    await channel.deleteQueue("both");
    await site.fill("both", numbered(10));
    await http.ask("PUT", "policies/%2F/p", { pattern: "^both$", definition: policy });
    if (operator) await http.ask("PUT", "operator-policies/%2F/o", { pattern: "^both$", definition: operator });
    await expect
      .poll(() => http.get("queues"))
      .toContainEqual(expect.objectContaining({ name: "both", messages: 10, policy: "p" }));
    const page = await site.open(button === "Import" ? "definitions" : "policies/%2F");
    let stake = "";
    await act(page, button, fields, async () => {
      const file = { name: "file.json", mimeType: "application/json", buffer: Buffer.from(JSON.stringify(IMPORTED)) };
      if (button === "Import") await page.locator("dialog [type=file]").setInputFiles(file);
      stake = await stakeOf(page);
    });
    await expect.poll(async () => (await channel.checkQueue("both")).messageCount).toBe(10 - lost);
    expect(Number(/up to (\d+) messages of: both/.exec(stake)?.[1] ?? 0), stake).toBe(lost);
  });
});
