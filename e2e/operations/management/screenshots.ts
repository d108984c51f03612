// Takes the screenshots of README.md and docs/operators/management.md on a real gateway. It needs a build and Debian's
// chromium-headless-shell and fonts-inter: node e2e/operations/management/screenshots.ts
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { startGateway } from "../../harness/gateway.ts";
import { managementUrl } from "../../harness/http.ts";
import { releaseAll } from "../../harness/owned.ts";
import { launchBrowser, logIn } from "./browser.ts";
import { runShop } from "./demo.ts";

/** Long enough to fill the charts. */
const TRAFFIC_MS = 100_000;
const RENDER_MS = 3_000;

const browser = await launchBrowser("--disable-lcd-text", "--font-render-hinting=none");
const ending = new AbortController();
try {
  const gateway = await startGateway({ args: ["--management-port", "0", "--profile", "rabbitmq", "--servicebus"] });
  const page = await browser.newPage({ viewport: { width: 1280, height: 836 }, deviceScaleFactor: 1.5 });
  const show = (place: string): Promise<unknown> => page.goto(`${managementUrl(gateway)}/#/${place}`);
  const save = async (name: string): Promise<void> => {
    await sleep(RENDER_MS);
    // Values that are still loading end in an ellipsis.
    await page.getByText(/…$/).first().waitFor({ state: "detached" });
    await page.screenshot({ path: fileURLToPath(new URL(`../../../docs/operators/${name}.png`, import.meta.url)) });
  };
  await show("queues/%2F/invoices");
  await logIn(page, "guest", "guest");
  await Promise.race([runShop(gateway.url, ending.signal), sleep(TRAFFIC_MS)]);
  await save("management");
  await show("");
  await save("management-overview");
  await show("discarded/%2F");
  await save("management-discarded");
  await page.setViewportSize({ width: 1280, height: 900 });
  await show("queues/%2F/invoices.failed/messages");
  await page.locator("li summary").first().click();
  await save("management-dead-letters");
} finally {
  ending.abort();
  await browser.close();
  await releaseAll();
}
