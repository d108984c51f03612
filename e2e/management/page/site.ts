// A gateway with stored users and a browser, shared by the tests of one file.
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, onTestFinished } from "vitest";
import { releaseAll } from "../../harness/owned.ts";
import { type Site, startSite } from "../incident.ts";
import { launchBrowser, logIn } from "./browser.ts";

export const PASSWORD = "secret-1";

export interface PageSite extends Site {
  /** Logs in at a place of the page. The page closes with the test. */
  open(place: string, user?: string, url?: string): Promise<Page>;
  /** Declares a queue with these messages. */
  fill(queue: string, bodies: readonly (string | Buffer)[]): Promise<void>;
  /** Creates a user, with these patterns in the virtual host `/`. */
  addUser(name: string, tags: string, rights?: Record<"configure" | "write" | "read", string>): Promise<void>;
}

/** The result is filled before the first test. */
export function usePageSite(): PageSite {
  let browser: Browser;
  const site = {
    async open(place, user = "admin", url = site.http.url) {
      const page = await browser.newPage({ viewport: { width: 1280, height: 900 } });
      onTestFinished(() => page.close());
      await page.goto(`${url}/#/${place}`);
      await logIn(page, user, PASSWORD);
      return page;
    },
    async fill(queue, bodies) {
      await site.channel.assertQueue(queue);
      for (const body of bodies) site.channel.sendToQueue(queue, Buffer.from(body));
      await site.channel.waitForConfirms();
    },
    async addUser(name, tags, rights) {
      await site.http.ask("PUT", `users/${name}`, { password: PASSWORD, tags });
      if (rights !== undefined) await site.http.ask("PUT", `permissions/%2F/${name}`, rights);
    },
  } as PageSite;
  beforeAll(async () => {
    const env = { AMQP_USER: `admin:${PASSWORD}`, AMQP_SERVICEBUS_EMULATOR_KEY: "always" };
    Object.assign(site, await startSite({ env, args: ["--profile", "rabbitmq"] }, env.AMQP_USER));
    browser = await launchBrowser();
  });
  afterAll(async () => {
    await browser?.close();
    await releaseAll();
  });
  return site;
}

export const numbered = (count: number): string[] => Array.from({ length: count }, (_, n) => `m${n}`);
