// Debian's Chromium, without a window, on the page of a gateway. `AMQP_CLIENTS_REQUIRED=1` (as in CI) makes its absence
// an error.
import { fileURLToPath } from "node:url";
import axe from "axe-core";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";
import { isLongRun } from "../../harness/long-run.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { missing } from "../../harness/script.ts";

/** The same engine as in the full browser, which spends most of a test's time on a window that nobody sees. */
const CHROMIUM = "/usr/bin/chromium-headless-shell";

export const withoutBrowser: string | undefined = missing("chromium-headless-shell", [CHROMIUM, "--version"]);

export function launchBrowser(...args: readonly string[]): Promise<Browser> {
  return chromium.launch({
    executablePath: CHROMIUM,
    args: ["--no-sandbox", "--disable-gpu", ...args],
    timeout: PATIENCE,
  });
}

/** The long run saves pictures of the page for people to look at. No test reads them. */
export async function screenshot(page: Page, name: string, { fullPage } = { fullPage: true }): Promise<void> {
  const path = fileURLToPath(new URL(`../.tools/screenshots/${name}.png`, import.meta.url));
  if (isLongRun) await page.screenshot({ path, fullPage });
}

export async function logIn(page: Page, user: string, password: string): Promise<void> {
  page.setDefaultTimeout(PATIENCE);
  await page.getByLabel("User").fill(user);
  await page.getByLabel("Password").fill(password);
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Log out" }).waitFor();
}

export async function openTab(page: Page, name: string): Promise<void> {
  await page.getByRole("navigation", { name: "Tabs" }).getByRole("link", { name }).click();
}

/**
 * Values by their labels. `+Label` first adds that key. An object holds the entries to add with the button of that
 * name.
 */
export type Fields = Readonly<Record<string, string | boolean | Readonly<Record<string, string | number>>>>;

export async function fill(form: Locator, fields: Fields): Promise<void> {
  const click = (name: string): Promise<void> => form.getByRole("button", { name, exact: true }).click();
  for (const [label, value] of Object.entries(fields)) {
    if (label.startsWith("+")) await click(`Add ${label.slice(1)}`);
    const field = form.getByLabel(label.replace(/^\+/, ""), { exact: true });
    if (typeof value === "boolean") await field.setChecked(value);
    else if (typeof value === "string") {
      const isChoice = await field.evaluate(({ tagName }) => tagName === "SELECT");
      await (isChoice ? field.selectOption(value) : field.fill(value));
    } else {
      for (const [name, each] of Object.entries(value)) {
        await click(label);
        await form.locator("input:focus").fill(name);
        await fill(form, {
          [`Value of ${name}`]: `${each}`,
          [`Type of ${name}`]: typeof each === "number" ? "number" : "text",
        });
      }
    }
  }
}

/** Opens a dialog, fills it, and submits it. Resolves to the notice of the result, or the error. */
export async function act(
  page: Page,
  button: string | RegExp,
  fields: Fields = {},
  beforeSubmit?: () => Promise<void>,
): Promise<string> {
  await page.getByRole("button", { name: button, exact: true }).click();
  await fill(page.getByRole("dialog"), fields);
  await beforeSubmit?.();
  await page.locator("dialog[open] [type=submit]").click();
  // The notice of a parked form has a link, and is no result.
  return (await page.locator(".notice span:not(:has(a)), dialog[open] [role=alert]").textContent()) ?? "";
}

/** What the open dialog says is at stake, once it has counted for its present entries. */
export async function stakeOf(page: Page): Promise<string> {
  await page.locator("dialog[open] [type=submit]:enabled").waitFor();
  return (await page.locator("dialog[open] .stake").textContent()) ?? "";
}

/** Closes the open dialog, and discards what was typed into it. */
export async function cancel(page: Page): Promise<void> {
  await page.getByRole("dialog").getByRole("button", { name: "Cancel" }).click();
}

/** What axe-core finds wrong, and where. */
export async function faultsOf(page: Page): Promise<readonly string[]> {
  // Not as a script of the page: its policy would refuse it.
  if (await page.evaluate(() => !("axe" in globalThis))) await page.evaluate(axe.source);
  // To describe and transfer every element that passes takes longer than the rules do.
  const violations = await page.evaluate(async () => {
    // Cast: a script in the page defines this global.
    const results = await (globalThis as unknown as { axe: typeof axe }).axe.run({ resultTypes: ["violations"] });
    return results.violations;
  });
  return violations.flatMap(({ id, nodes }) =>
    nodes.map(({ html, failureSummary }) => `${id}: ${html} ${failureSummary}`),
  );
}

/** The words of the tables that are broken between two letters or digits. */
export async function brokenWordsOf(page: Page): Promise<readonly string[]> {
  return await page.evaluate(`[...document.querySelectorAll("td")].flatMap((cell) => {
    const broken = [];
    const texts = document.createTreeWalker(cell, NodeFilter.SHOW_TEXT);
    for (let text = texts.nextNode(); text !== null; text = texts.nextNode())
      for (const { 0: word, index } of text.data.matchAll(/[a-z\\d]+/gi)) {
        const range = document.createRange();
        range.setStart(text, index);
        range.setEnd(text, index + word.length);
        if (range.getClientRects().length > 1) broken.push(word);
      }
    return broken;
  })`);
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
    const { fillText, clearRect } = prototype;
    const labels = [];
    // The chart may be drawn twice in a row.
    prototype.clearRect = function (...area) {
      clearRect.apply(this, area);
      labels.length = 0;
    };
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
