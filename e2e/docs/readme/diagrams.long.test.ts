/** The diagrams in the documents render: in a browser, by the library that GitHub uses. */
import { createRequire } from "node:module";
import type { Mermaid } from "mermaid";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { launchBrowser, withoutBrowser } from "../../management/page/browser.ts";
import { blocks } from "./documents.ts";

const library = createRequire(import.meta.url).resolve("mermaid/dist/mermaid.min.js");
const diagrams = blocks.filter(({ language }) => language === "mermaid");

describe.skipIf(withoutBrowser !== undefined)("diagrams", () => {
  let browser: Awaited<ReturnType<typeof launchBrowser>>;
  beforeAll(async () => {
    browser = await launchBrowser();
  });
  afterAll(() => browser.close());

  it.each(diagrams)("$document:$line", async ({ code }) => {
    const page = await browser.newPage();
    await page.addScriptTag({ path: library });
    const svg = await page.evaluate(async (text) => {
      // Cast: a script in the page defines this global.
      const { mermaid } = globalThis as unknown as { mermaid: Mermaid };
      return (await mermaid.render("diagram", text)).svg;
    }, code);
    expect(svg).toMatch(/^<svg/);
    expect(svg).not.toContain("Syntax error");
    await page.close();
  });
});
