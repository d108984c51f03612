// An exchange's NATS tab and the NATS entry of the first page, in a real browser.
// biome-ignore-all lint/performance/useDomNodeTextContent: the tests check the text as it is rendered
import { afterAll, expect, it, onTestFinished } from "vitest";
import { channelOf, login, publish } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { managementUrl } from "../../harness/gateways/http.ts";
import { openNats } from "../../harness/nats/client.ts";
import { releaseAll } from "../../harness/owned.ts";
import { act, faultsOf, launchBrowser, logIn, openTab, withoutBrowser } from "./browser.ts";

afterAll(releaseAll);

it.skipIf(withoutBrowser !== undefined)(
  "an administrator sees an exchange's NATS side, and manages an outlet",
  async () => {
    const gateway = await bootGateway({ args: ["--management-port", "0", "--profile", "rabbitmq"] });
    const [browser, nats] = [await launchBrowser(), await openNats(gateway.natsUrl)];
    onTestFinished(async () => void (await Promise.all([browser.close(), nats.close()])));
    const page = await browser.newPage();
    await page.goto(managementUrl(gateway));
    await logIn(page, "guest", "guest");
    await page.getByRole("region", { name: "NATS" }).getByText("nats publish --jetstream amqp._.hello").waitFor();

    const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
    await channel.assertExchange("shop.orders", "topic");
    await channel.assertQueue("<b>paid</b>");
    await channel.bindQueue("<b>paid</b>", "shop.orders", "#.paid");
    await nats.manager.consumers.add("AMQP", {
      durable_name: "plain",
      ack_policy: "explicit",
      filter_subject: "amqp.shop=2Eorders.>",
    });
    await page.goto(`${managementUrl(gateway)}/#/exchanges/%2F/shop.orders`);
    await openTab(page, "NATS");
    await page.getByText("amqp.shop=2Eorders.KEY").waitFor();
    const rowsOf = (name: string) => () =>
      page.getByRole("region", { name, exact: true }).locator("tbody tr").allInnerTexts();
    await expect.poll(rowsOf("Other NATS consumers")).toEqual([expect.stringContaining("plain")]);
    await expect
      .poll(rowsOf("Routes that NATS publishes do not take"))
      .toEqual([expect.stringMatching(/#\.paid\s+<b>paid<\/b>/)]);

    await act(page, "Create an outlet", { Name: "audit", "Key pattern": "eu.#", "Expires after (hours)": "24" });
    await publish(channel, "shop.orders", "eu.paid", "m");
    await expect
      .poll(rowsOf("Outlets"))
      .toEqual([expect.stringMatching(/audit\s+eu\.#\s+nats consumer next AMQP outlet\+audit.*\s1\s+0/s)]);
    expect(await nats.consumer("outlet+audit")).toMatchObject({ inactive_threshold: 86_400e9 });
    expect(await faultsOf(page)).toEqual([]);
    await act(page, "Delete the outlet audit");
    await expect.poll(() => nats.consumers()).toEqual(["plain"]);
  },
);
