// Looks for troubles wherever an operator would: in `status` and `check`, among Prometheus's alerts, and on the page.
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Page } from "playwright-core";
import { expect, onTestFinished } from "vitest";
import { promtool, root } from "../deployment/tools.ts";
import { runCommand } from "../harness/gateways/command.ts";
import type { Gateway } from "../harness/gateways/gateway.ts";
import { managementUrl } from "../harness/gateways/http.ts";
import { opsPort, type Samples, scrape } from "../harness/gateways/ops.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { missing } from "../harness/script.ts";
import { launchBrowser, logIn, withoutBrowser } from "../management/page/browser.ts";

export const withoutTools: string | undefined = withoutBrowser ?? missing("promtool", [promtool, "--version"]);

/** A kind of trouble, a part of its text, and its alert. */
export type Expected = readonly [kind: string, text: string, alert: string];

/** Prometheus fires these alerts, perhaps among others, when it has scraped the samples for a quarter of an hour. */
export async function expectAlerts(samples: Samples, alerts: readonly string[]): Promise<void> {
  const file = join(temporaryFolder("alerts"), "test.json");
  const test = {
    interval: "1m",
    input_series: [...samples]
      .filter(([name]) => name.startsWith("amqp_"))
      .map(([series, value]) => ({ series, values: `${value}+0x15` })),
    promql_expr_test: alerts.map((alert) => ({
      eval_time: "15m",
      expr: `group(ALERTS{alertstate="firing",alertname="${alert}"})`,
      exp_samples: [{ labels: "{}", value: 1 }],
    })),
  };
  writeFileSync(file, JSON.stringify({ rule_files: [join(root, "deploy/prometheus/alerts.yml")], tests: [test] }));
  await promisify(execFile)(promtool, ["test", "rules", file]);
}

export async function openOverview(gateway: Gateway, user: string, password: string): Promise<Page> {
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  await page.goto(managementUrl(gateway));
  await logIn(page, user, password);
  return page;
}

/** Only the topology leader has some troubles among its metrics, so name every gateway that may lead. */
export async function expectReported(
  gateways: Gateway | readonly Gateway[],
  natsUrl: string,
  page: Page,
  expected: readonly Expected[],
): Promise<void> {
  let samples: Samples = new Map();
  const kinds = async (): Promise<unknown> => {
    const scraped = await Promise.all([gateways].flat().map((gateway) => scrape(opsPort(gateway))));
    samples = new Map(scraped.flatMap((each) => [...each]));
    return [...samples.keys()].flatMap((name) => /^amqp_trouble\{kind="([^"]+)"/.exec(name)?.[1] ?? []);
  };
  await expect.poll(kinds, { interval: 1_000 }).toEqual(expect.arrayContaining(expected.map(([kind]) => kind)));
  await expectAlerts(
    samples,
    expected.map(([, , alert]) => alert),
  );

  const lines = expected.map(([kind, text]) =>
    expect.stringMatching(`^(warning|critical) +${kind.replaceAll("-", ".")}.*${text}`),
  );
  for (const command of ["status", "check"])
    await expect
      .poll(async () => (await runCommand([command], { NATS_URL: natsUrl })).out.split("\n"), { interval: 1_000 })
      .toEqual(expect.arrayContaining(lines));

  for (const [kind, text] of expected)
    await expect
      .poll(() => page.locator(`article[data-kind=${kind}]`).allTextContents(), { interval: 500 })
      .toContainEqual(expect.stringMatching(new RegExp(`^(warning|critical) .*${text}`, "i")));
}
