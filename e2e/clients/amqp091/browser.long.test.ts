// A web page that speaks AMQP: @cloudamqp/amqp-client, unchanged, in Chromium.
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import type { Browser } from "playwright-core";
import { afterAll, beforeAll, expect, it } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { releaseAll } from "../../harness/owned.ts";
import { launchBrowser, withoutBrowser as reason } from "../../management/page/browser.ts";

const client = dirname(dirname(dirname(createRequire(import.meta.url).resolve("@cloudamqp/amqp-client"))));

const PAGE = `<!doctype html><title>shop</title><script type="module">
import { AMQPWebSocketClient } from "/client.mjs";
window.talk = async (url) => {
  try {
    const connection = await new AMQPWebSocketClient(url, "/", "guest", "guest").connect();
    const channel = await connection.channel();
    const { name } = await channel.queueDeclare("", { exclusive: true });
    const bodies = [];
    const received = new Promise((resolve) => {
      channel.basicConsume(name, { noAck: true }, (message) => {
        if (bodies.push(message.bodyString()) === 3) resolve();
      });
    });
    await channel.confirmSelect();
    for (const body of ["one", "two", "three".repeat(10_000)]) await channel.basicPublish("", name, body);
    await received;
    await connection.close();
    return bodies.map((body) => body.slice(0, 5)).join(" ");
  } catch (error) {
    return "refused: " + (error instanceof Event ? error.type : error);
  }
};
</script>`;

/** The page, and the client as its package has it for browsers. */
const site = createServer((request, response) => {
  const isPage = request.url === "/";
  response.setHeader("Content-Type", isPage ? "text/html" : "text/javascript");
  if (isPage) response.end(PAGE);
  else void readFile(join(client, "dist/amqp-websocket-client.mjs")).then((text) => response.end(text));
});
let browser: Browser | undefined;
let page = "";

beforeAll(async () => {
  if (reason !== undefined) return;
  await new Promise<void>((resolve) => site.listen(0, "127.0.0.1", resolve));
  page = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
  browser = await launchBrowser();
});
afterAll(async () => {
  await browser?.close();
  site.close();
  await releaseAll();
});

/** What the page says after it has sent itself messages, or why it could not. */
async function talk(port: number): Promise<string> {
  const tab = await browser?.newPage();
  if (tab === undefined) throw new Error("no browser");
  await tab.goto(page);
  return await tab.evaluate(`talk("ws://127.0.0.1:${port}/ws/amqp")`);
}

it.skipIf(reason !== undefined)(
  "publishes and consumes where its origin is listed, and is refused elsewhere",
  async () => {
    const env = { AMQP_WEBSOCKET: "1" };
    const { port } = await bootGateway({ env: { ...env, AMQP_WEBSOCKET_ORIGINS: page } });
    expect(await talk(port)).toBe("one two three");
    const { port: closed, lines } = await bootGateway({ env });
    expect(await talk(closed)).toMatch(/^refused: /);
    expect(lines.map(({ msg }) => msg)).toContain("WebSocket refused: add its origin to AMQP_WEBSOCKET_ORIGINS");
  },
);
