// Takes the screenshots of README.md and docs/operators/management.md on a real gateway. It needs a build and Debian's
// chromium-headless-shell and fonts-inter: node e2e/management/page/screenshots.ts
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { managementUrl } from "../../harness/gateways/http.ts";
import { releaseAll } from "../../harness/owned.ts";
import { launchBrowser, logIn } from "./browser.ts";
import { runShop } from "./demo.ts";

/** Long enough to fill the charts, and for the shop's traffic to become steady. */
const TRAFFIC_MS = 120_000;
/** Long enough for the shop's faults to raise a warning. */
const FAULTS_MS = 75_000;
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
  let hasFaults = false;
  const shop = runShop(gateway.url, ending.signal, () => hasFaults);
  await Promise.race([shop, sleep(TRAFFIC_MS)]);
  if ((await page.getByText(/^\d+ warnings?$/).count()) > 0)
    throw new Error("the README's screenshot needs a broker without warnings");
  await save("management");
  hasFaults = true;
  await Promise.race([shop, sleep(FAULTS_MS)]);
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
