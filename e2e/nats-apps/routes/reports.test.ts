// The warnings and discards that concern NATS applications. The API's gateway leads; messages pass through a second
// one.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { publish } from "../../harness/amqplib/logins.ts";
import { runCommand } from "../../harness/gateways/command.ts";
import { releaseAll } from "../../harness/owned.ts";
import { openSite, type Site, take } from "./site.ts";

interface Trouble {
  readonly kind: string;
  readonly labels: Record<string, string>;
  readonly text: string;
  readonly remedy: string;
}

const SLOWLY = { interval: 100 };
let site: Site;
let second: Site;

beforeAll(async () => {
  const env = { AMQP_QUEUE_TROUBLE_AFTER: "1", AMQP_VHOSTS: "shop" };
  site = await openSite("rabbitmq", env);
  second = await openSite("rabbitmq", { ...env, NATS_URL: site.gateway.natsUrl });
});
afterAll(releaseAll);

const warnings = async (kind: string, exchange?: string): Promise<Trouble[]> =>
  (await site.http.get("status")).troubles.filter(
    (each: Trouble) => each.kind === kind && each.labels.exchange === exchange,
  );
const addConsumer = (name: string, ...filters: string[]) =>
  site.nats.manager.consumers.add("AMQP", { durable_name: name, ack_policy: "explicit", filter_subjects: filters });

/** Repeats the action until the warning appears. */
async function untilWarned(
  kind: string,
  exchange: string | undefined,
  act?: () => Promise<unknown>,
): Promise<Trouble[]> {
  let found: Trouble[] = [];
  const look = async () => {
    await act?.();
    found = await warnings(kind, exchange);
    return found;
  };
  await expect.poll(look, SLOWLY).not.toEqual([]);
  return found;
}

describe.each(["/", "shop"])("in the virtual host %s", (vhost) => {
  const [root, suffix] = vhost === "/" ? ["amqp", ""] : ["amqp.@shop", "-shop"];

  it("a consumer that misses messages is named, and the remedy ends that", async () => {
    const channel = await second.open({ vhost });
    await channel.assertExchange("it's", "topic");
    await channel.assertQueue("paid");
    await channel.bindQueue("paid", "it's", "#.paid");
    await addConsumer(`audit${suffix}`, `${root}.it=27s.>`);
    await addConsumer(`america${suffix}`, `${root}.it=27s.us.>`);
    await addConsumer(`everything${suffix}`, `${root}.>`);
    const [warning, ...others] = await untilWarned("nats-consumer-bypassed", "it's", () =>
      publish(channel, "it's", "eu.paid", "m"),
    );
    expect([warning?.labels, others]).toEqual([{ vhost, exchange: "it's", consumer: `audit${suffix}` }, []]);
    expect(warning?.remedy).toContain(`outlet set audit${suffix} --exchange 'it'\\''s'${suffix && " --vhost shop"}\``);
    expect((await runCommand(["status"], { NATS_URL: site.gateway.natsUrl })).out).toContain(
      `NATS consumer audit${suffix} misses`,
    );

    for (const name of ["audit", "america", "everything"])
      await site.nats.manager.consumers.delete("AMQP", name + suffix);
    await expect.poll(() => warnings("nats-consumer-bypassed", "it's"), SLOWLY).toEqual([]);
  });
});

it("an unroutable message that a NATS consumer gets is listed as kept, and raises no warning", async () => {
  const channel = await second.open();
  for (const exchange of ["read", "unread", "behind"]) await channel.assertExchange(exchange, "topic");
  await channel.assertQueue("typo");
  for (const exchange of ["read", "unread"]) await channel.bindQueue("typo", exchange, "order.created");
  await channel.bindExchange("behind", "read", "far");
  await publish(channel, "read", "early", "m");
  await addConsumer("reader", "amqp.read.early", "amqp.read.order.>");
  await site.setOutlet("behind", { exchange: "behind" });
  // The list compares times in milliseconds.
  const createdBy = Date.now();
  await expect.poll(() => Date.now()).toBeGreaterThan(createdBy);
  for (const key of ["order.craeted", "far", "other"]) await publish(channel, "read", key, "m");
  const discards = (await site.http.get("discards?exchange=read")).toReversed();
  expect(discards).toMatchObject([
    { routing_key: "early", outcome: "dropped" },
    { outcome: "kept_for_nats", explanation: "No queue matched; kept for the NATS consumer reader." },
    { outcome: "kept_for_nats", explanation: "No queue matched; kept for the NATS consumer outlet+behind." },
    { routing_key: "other", outcome: "dropped" },
  ]);
  expect(await take(site.nats, "outlet+behind")).toEqual(["m"]);
  expect((await runCommand(["discards", "craeted"], { NATS_URL: site.gateway.natsUrl })).out).toContain(
    "kept_for_nats",
  );

  await untilWarned("messages-unroutable", "unread", async () => {
    for (const exchange of ["read", "unread"]) await publish(channel, exchange, "order.craeted", "m");
  });
  expect(await warnings("messages-unroutable", "read")).toEqual([]);
  expect(await site.http.get("hints?exchange=read")).toEqual([]);
});

it("an outlet's backlog raises a queue's warnings, which can be muted on its exchange", async () => {
  const channel = await second.open();
  await channel.assertExchange("events", "fanout");
  await site.setOutlet("slow", { exchange: "events" });
  const fill = () => publish(channel, "events", "", "m");
  const [missing] = await untilWarned("consumers-missing", "events", fill);
  expect(missing).toMatchObject({
    labels: { outlet: "slow" },
    text: expect.stringMatching(/^outlet slow in vhost \/ has \d+ ready/),
  });
  expect((await site.http.ask("PUT", "mutes/%2F/exchange/events/consumers-missing", {})).status).toBe(204);
  await expect.poll(() => warnings("consumers-missing", "events"), SLOWLY).toEqual([]);

  await (await site.nats.stream.consumers.get("AMQP", "outlet+slow")).next();
  await untilWarned("consumers-stuck", "events", fill);
});

it("a missing exchange is a hint until it has existed, and a lost consumer is a warning", async () => {
  await site.setOutlet("early", { exchange: "later", pattern: "eu.#" });
  await expect.poll(() => site.http.get("hints?exchange=later"), SLOWLY).toMatchObject([{ kind: "outlet-broken" }]);
  expect(await warnings("outlet-broken", "later")).toEqual([]);
  const channel = await second.open();
  await channel.assertExchange("later", "topic");
  await expect.poll(() => site.http.get("hints?exchange=later"), SLOWLY).toEqual([]);
  await channel.deleteExchange("later");
  expect(await untilWarned("outlet-broken", "later")).toMatchObject([
    { text: expect.stringContaining("does not exist") },
  ]);
  await channel.assertExchange("later", "topic");

  await site.nats.manager.consumers.delete("AMQP", "outlet+early");
  const remedy = expect.stringContaining("`amqp-gateway outlet set early --exchange later --pattern 'eu.#'`");
  await expect.poll(() => warnings("outlet-broken", "later"), SLOWLY).toMatchObject([{ remedy }]);
  await runCommand(["outlet", "set", "early", "--exchange", "later", "--pattern", "eu.#"], {
    NATS_URL: site.gateway.natsUrl,
  });
  await expect.poll(() => warnings("outlet-broken", "later"), SLOWLY).toEqual([]);
});

it.each(["copy.>", "copy.{{ wildcard(1) }}", "copy.$1"])(
  "a republish to %s is named while a stream captures it",
  async (dest) => {
    const { streams } = site.nats.manager;
    await streams.update("AMQP", { republish: { src: dest === "copy.>" ? "amqp.events.>" : "amqp.events.*", dest } });
    expect(await warnings("republish-refused")).toEqual([]);
    await streams.add({ name: "COPY", subjects: ["copy.eu"] });
    expect(await warnings("republish-refused")).toMatchObject([
      { text: expect.stringContaining("AMQP republishes onto the subjects of COPY") },
    ]);
    await streams.delete("COPY");
  },
);
