// Spring Cloud Azure's JMS starter and Microsoft's JMS library, unchanged: their programs are in spring/.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { startNats } from "../../harness/nats/server.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { connect, connectionString } from "../../harness/servicebus/namespace.ts";
import { type JavaProgram, missingJava, startJava, trusting } from "./java/java.ts";

const SHOP = new URL("spring/Shop.java", import.meta.url);
/** The library always uses port 5671, so each gateway has an address of its own. */
const HOSTS = ["127.0.56.73", "127.0.56.74"] as const;
const KEYS = {
  RootManageSharedAccessKey: { key: "shop-key", rights: ["Manage"] },
  limited: { key: "shop-key", rights: ["Send", "Listen"] },
};

const connectionTo = (host: string, port: number = 5672): string =>
  connectionString(port, "shop-key").replace("127.0.0.1", host);

async function listed<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

describe.skipIf(missingJava(SHOP) !== undefined)("JMS", () => {
  let startFirst: () => Promise<BootedGateway>;
  let first: BootedGateway;
  let second: string;
  let admin: ServiceBusAdministrationClient;
  let options: readonly string[];
  let features: JavaProgram;

  const subscriptionsOf = async (topic: string): Promise<string[]> =>
    (await listed(admin.listSubscriptions(topic))).map(({ subscriptionName }) => subscriptionName);
  const temporaries = async (): Promise<unknown[]> =>
    [...(await listed(admin.listQueues())), ...(await listed(admin.listTopics()))].filter(({ name }) =>
      name.startsWith("jms-"),
    );

  beforeAll(async () => {
    const dataDir = temporaryFolder("amqp-spring");
    const keys = join(dataDir, "keys.json");
    writeFileSync(keys, JSON.stringify(KEYS));
    const env = {
      NATS_URL: (await startNats()).url,
      AMQP_SERVICEBUS: "1",
      AMQP_SERVICEBUS_KEYS: keys,
      AMQP_TLS_DEVELOPMENT: HOSTS.join(),
      AMQP_TLS_PORT: "5671",
    };
    startFirst = () => bootGateway({ env, dataDir, args: ["--host", HOSTS[0], "--auth", "keys"] });
    first = await startFirst();
    second = connectionTo(
      HOSTS[1],
      (await bootGateway({ env, dataDir, args: ["--host", HOSTS[1], "--auth", "none"] })).port,
    );
    admin = new ServiceBusAdministrationClient(second);
    const logging = fileURLToPath(new URL("logback.xml", SHOP));
    options = [
      ...trusting(dataDir),
      `-Dlogback.configurationFile=${logging}`,
      "-Dorg.springframework.boot.logging.LoggingSystem=none",
    ];
    features = startJava(new URL("Features.java", SHOP), HOSTS.map((host) => connectionTo(host)).join(" "), options);
  });

  it.each([
    ["durable", /^\[2, .*in use.*, .*in use.*, 4, .*(no durable subscription|does not exist)/],
    ["shared", "[1, 1, 2, 2, 2]"],
    ["browser", "[1, 3, 1]"],
    ["selector", "[5, 3, 3, null, 1, 2, 4, 6]"],
    ["delay", "[soon]"],
    ["temporary", /^\[1, 1, .*is temporary.*could not be found/],
    ["rollback", "[1, 1, 2, 1, 2, 3]"],
    ["refusals", /noLocal.*the key is wrong(.*'Manage' claim){3}/],
  ])("%s", async (check, line) => {
    expect(await features.next(check)).toMatch(line);
  });

  it("only durable subscriptions outlast their connections, and other clients create nothing", async () => {
    await expect.poll(() => subscriptionsOf("shared")).toEqual(["s$app$D"]);
    await expect.poll(temporaries).toEqual([]);
    const client = connect(second);
    await client.createSender("shared").sendMessages({ body: "x" });
    expect(await client.createReceiver("shared", "s$app$D").receiveMessages(1)).toMatchObject([{ body: "x" }]);
    await expect(client.createSender("missing").sendMessages({ body: 1 })).rejects.toMatchObject({
      code: "MessagingEntityNotFound",
    });
  });

  function startShop(tier: string, host: string, selector: string): JavaProgram {
    const settings = { "connection-string": connectionTo(host), "pricing-tier": tier, "topic-client-id": "shop" };
    const properties = Object.entries(settings).map(([name, value]) => `-Dspring.jms.servicebus.${name}=${value}`);
    const shop = startJava(SHOP, "", [
      ...options,
      ...properties,
      `-Dselector=${selector}`,
      "-Dspring.main.banner-mode=off",
    ]);
    onTestFinished(shop.stop);
    return shop;
  }

  async function send(entity: string, body: string, region = "eu"): Promise<void> {
    await connect(second)
      .createSender(entity)
      .sendMessages({ body, bodyType: "value", applicationProperties: { region } });
  }

  it("a Spring application of the Premium tier loses nothing when its gateway restarts", async () => {
    const shop = startShop("premium", HOSTS[0], "region = 'eu'");
    expect([await shop.next(), await shop.next("tea"), await shop.next()]).toEqual([
      "started",
      "asked for tea",
      "tea costs 5",
    ]);
    await expect.poll(() => subscriptionsOf("news")).toEqual(["europe$shop$D"]);
    await expect.poll(() => admin.queueExists("orders")).toBe(true);
    await first.stop();
    await send("orders", "1");
    await send("news", "far", "us");
    await send("news", "near");
    first = await startFirst();
    expect([await shop.next(), await shop.next()].sort()).toEqual(["news near", "order 1"]);
    expect([await shop.next("jam"), await shop.next()]).toEqual(["asked for jam", "jam costs 5"]);
    await expect.poll(temporaries).toEqual([]);
    await expect.poll(async () => (await admin.getQueueRuntimeProperties("orders")).totalMessageCount).toBe(0);
  });

  it("a Spring application of the Standard tier uses existing entities", async () => {
    await admin.createSubscription("news", "europe");
    const shop = startShop("standard", HOSTS[1], "");
    expect([await shop.next(), await shop.next("tea"), await shop.next()]).toEqual([
      "started",
      "asked for tea",
      "tea costs 5",
    ]);
    await send("news", "far", "us");
    expect(await shop.next()).toBe("news far");
  });
});
