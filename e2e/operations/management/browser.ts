// Debian's Chromium, without a window, on the page of a gateway. `AMQP_CLIENTS_REQUIRED=1` (as in CI) makes its absence an error.
import axe from "axe-core";
import { type Browser, chromium, type Page } from "playwright-core";
import { PATIENCE } from "../../harness/patience.ts";
import { missing } from "../../protocols/clients/script.ts";

const CHROMIUM = "/usr/bin/chromium";

export const withoutBrowser: string | undefined = missing("chromium", [CHROMIUM, "--version"]);

export function launchBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: CHROMIUM, args: ["--no-sandbox"] });
}

export async function logIn(page: Page, user: string, password: string): Promise<void> {
  page.setDefaultTimeout(PATIENCE);
  await page.getByLabel("User").fill(user);
  await page.getByLabel("Password").fill(password);
  await page.keyboard.press("Enter");
  await page.getByRole("navigation", { name: "Views" }).waitFor();
}

/** What axe-core finds wrong, and where. */
export async function faultsOf(page: Page): Promise<readonly string[]> {
  // Not as a script of the page: its policy would refuse it.
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate(() => (globalThis as unknown as { axe: typeof axe }).axe.run());
  return violations.flatMap(({ id, nodes }) =>
    nodes.map(({ html, failureSummary }) => `${id}: ${html} ${failureSummary}`),
  );
}

/** The addresses of a table that are broken within their digits. */
export async function brokenAddressesOf(page: Page): Promise<readonly string[]> {
  return await page.evaluate(`(() => {
    const broken = [];
    const texts = document.createTreeWalker(document.querySelector("main"), NodeFilter.SHOW_TEXT);
    for (let text = texts.nextNode(); text !== null; text = texts.nextNode()) {
      const [address] = /[\\d.]+:\\d+/.exec(text.data) ?? [];
      if (address === undefined) continue;
      const range = document.createRange();
      range.setStart(text, text.data.indexOf(address));
      range.setEnd(text, text.data.indexOf(address) + address.length);
      if (range.getClientRects().length > 1) broken.push(address);
    }
    return broken;
  })()`);
}

/** The labels that the chart writes when it is next drawn, each with another that it covers. */
export async function overlapsOf(page: Page): Promise<readonly (readonly [string, string])[]> {
  return await page.evaluate(`new Promise((resolve) => {
    const { prototype } = CanvasRenderingContext2D;
    const { fillText } = prototype;
    const labels = [];
    prototype.fillText = function (text, x, y) {
      fillText.call(this, text, x, y);
      const size = this.measureText(text);
      const [left, right] = [x - size.actualBoundingBoxLeft, x + size.actualBoundingBoxRight];
      const [top, bottom] = [y - size.actualBoundingBoxAscent, y + size.actualBoundingBoxDescent];
      if (labels.push({ text, left, right, top, bottom }) === 1) setTimeout(() => resolve(overlaps()));
    };
    const overlaps = () =>
      labels.flatMap((a, place) =>
        labels
          .slice(place + 1)
          .filter((b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom)
          .map((b) => [a.text, b.text]),
      );
  })`);
}
