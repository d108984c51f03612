// Every kind of route and queue, against NATS consumers and a NATS publisher. Each cell either delivers each message
// once and in order, or the page shows the gap and the manual states it.
import { readFileSync } from "node:fs";
import type { ConfirmChannel, Options } from "amqplib";
import rhea from "rhea";
import { beforeAll, describe, expect, it } from "vitest";
import { runCommand } from "../../harness/gateways/command.ts";
import { connectTo, openSender } from "../../harness/rhea/links.ts";
import { numbered, type Profile, type Site, take } from "./site.ts";

/** Messages are published to the exchange `x`, and end in the queue `q`. `y` is a second exchange. */
type Names = Readonly<Record<"x" | "y" | "q", string>>;

interface Row {
  readonly title: string;
  readonly needsProfile?: true;
  declare(channel: ConfirmChannel, names: Names): Promise<unknown>;
  readonly key?: string;
  readonly options?: Options.Publish;
  /** Replaces the publishes of AMQP 0-9-1. */
  publish?(site: Site, names: Names, texts: readonly string[]): Promise<unknown>;
  /** No queue gets the messages. */
  readonly isUnroutable?: true;
  /** The messages pass `y` too. */
  readonly passesY?: true;
  /** The route's row in the manual's table, if it bypasses a NATS application. */
  readonly manual?: string;
  readonly bypassesConsumer?: true;
  readonly bypassesPublisher?: true;
}

const COUNT = 20;
const KEY = "eu.paid";
const BOTH = { bypassesConsumer: true, bypassesPublisher: true } as const;

const bound =
  (
    kind: string,
    key: string,
    queueArguments: object = {},
    bindingArguments: object = {},
    exchangeArguments: object = {},
  ) =>
  async (channel: ConfirmChannel, { x, q }: Names) => {
    await channel.assertExchange(x, kind, { arguments: exchangeArguments });
    await channel.assertQueue(q, { arguments: queueArguments });
    await channel.bindQueue(q, x, key, bindingArguments);
  };
const topic = (queueArguments: object = {}) => bound("topic", "eu.*", queueArguments);
const unbound = (channel: ConfirmChannel, { x }: Names) => channel.assertExchange(x, "topic");

async function sendWithRhea({ gateway }: Site, { x }: Names, texts: readonly string[], settled = false) {
  const target = `/exchanges/${x}/${KEY}`;
  const sender = await openSender(await connectTo(gateway.port), { target, snd_settle_mode: settled ? 1 : 0 });
  for (const text of texts) sender.send({ body: rhea.message.data_section(Buffer.from(text)) });
}

// biome-ignore format: one row for each route
const ROWS: readonly Row[] = [
  { title: "a direct exchange", declare: bound("direct", KEY) },
  { title: "a fanout exchange with an empty key", declare: bound("fanout", ""), key: "" },
  { title: "a topic exchange", declare: topic() },
  { title: "a key that ends with #", declare: bound("topic", "eu.#") },
  { title: "no binding", declare: unbound, isUnroutable: true },
  { title: "a quorum queue", declare: topic({ "x-queue-type": "quorum" }) },
  { title: "a queue with a length limit", needsProfile: true, declare: topic({ "x-max-length": 999, "x-overflow": "reject-publish" }) },
  { title: "a priority queue, without priorities", needsProfile: true, declare: topic({ "x-max-priority": 5 }) },
  { title: "AMQP 1.0", declare: topic(), publish: sendWithRhea },
  { title: "settled AMQP 1.0 messages without a binding", declare: unbound, isUnroutable: true,
    publish: (site, names, texts) => sendWithRhea(site, names, texts, true) },
  { title: "dead letters",
    declare: async (channel, names) => {
      await topic()(channel, names);
      await channel.assertQueue(names.y, { deadLetterExchange: names.x, deadLetterRoutingKey: KEY });
    },
    publish: async (site, { y }, texts) => {
      const channel = await site.open();
      await channel.consume(y, (message) => message && channel.reject(message, false));
      for (const text of texts) channel.sendToQueue(y, Buffer.from(text));
    } },
  { title: "a delayed exchange", needsProfile: true, options: { headers: { "x-delay": 50 } },
    declare: bound("x-delayed-message", "eu.*", {}, {}, { "x-delayed-type": "topic" }) },
  { title: "an alternate exchange", manual: "an alternate exchange", ...BOTH, passesY: true,
    declare: async (channel, names) => {
      await channel.assertExchange(names.x, "topic", { alternateExchange: names.y });
      await bound("fanout", "")(channel, { ...names, x: names.y });
    } },
  { title: "CC", manual: "`CC` or `BCC`", bypassesConsumer: true, options: { CC: "us.paid" }, declare: withFurtherQueue },
  { title: "BCC", manual: "`CC` or `BCC`", bypassesConsumer: true, options: { BCC: "us.paid" }, declare: withFurtherQueue },
  { title: "a key with # before its end", needsProfile: true, manual: "`#` before its end", ...BOTH, declare: bound("topic", "#.paid") },
  { title: "a headers exchange", needsProfile: true, manual: "`headers` or hash", ...BOTH, options: { headers: { region: "eu" } },
    declare: bound("headers", "", {}, { "x-match": "all" }) },
  { title: "a hash exchange", needsProfile: true, manual: "`headers` or hash", ...BOTH, declare: bound("x-consistent-hash", "1") },
  { title: "a binding between exchanges", needsProfile: true, manual: "a binding between exchanges", ...BOTH, passesY: true,
    declare: async (channel, names) => {
      await channel.assertExchange(names.x, "fanout");
      await bound("fanout", "")(channel, { ...names, x: names.y });
      await channel.bindExchange(names.y, names.x, "");
    } },
  { title: "a priority queue", needsProfile: true, manual: "a priority", bypassesConsumer: true, options: { priority: 3 },
    declare: topic({ "x-max-priority": 5 }) },
  { title: "a quorum queue with priorities", needsProfile: true, manual: "a priority", bypassesConsumer: true, options: { priority: 9 },
    declare: topic({ "x-queue-type": "quorum" }) },
  { title: "a stream queue", needsProfile: true, manual: "a stream queue", ...BOTH, declare: topic({ "x-queue-type": "stream" }) },
];

async function withFurtherQueue(channel: ConfirmChannel, names: Names) {
  await topic()(channel, names);
  await bound("topic", "us.*")(channel, { ...names, q: names.y });
}

const manual = readFileSync(new URL("../../../docs/reference/nats-routes.md", import.meta.url), "utf8").split("\n");

export function testTable(profile: Profile, open: () => Promise<Site>): void {
  let site: Site;
  beforeAll(async () => {
    site = await open();
  });

  const rows = ROWS.filter(({ needsProfile }) => profile === "rabbitmq" || needsProfile !== true);
  describe.each(rows.map((row, index) => ({ ...row, index })))("$title", (row) => {
    const names = { x: `x${row.index}`, y: `y${row.index}`, q: `q${row.index}` };
    const { x, y, q } = names;
    const { key = KEY } = row;

    async function consume(): Promise<string[]> {
      const texts: string[] = [];
      if (row.isUnroutable) return texts;
      const channel = await site.open();
      await channel.prefetch(1_000);
      await channel.consume(q, (message) => {
        if (message === null) return;
        texts.push(`${message.fields.routingKey}: ${message.content}`);
        channel.ack(message);
      });
      return texts;
    }
    const queued = (texts: readonly string[]) => (row.isUnroutable ? [] : texts.map((text) => `${key}: ${text}`));
    const pending = async (name: string) => (await site.nats.manager.consumers.info("AMQP", name)).num_pending;

    async function publishInNats(exchange: string, texts: readonly string[]) {
      const subject = key === "" ? `amqp.${exchange}` : `amqp.${exchange}.${key}`;
      for (const text of texts) await site.nats.stream.publish(subject, text);
    }

    async function expectInOutlets(texts: readonly string[], exchanges = row.passesY ? [x, y] : [x]) {
      for (const exchange of exchanges) {
        await expect.poll(() => pending(`outlet+${exchange}`)).toBe(texts.length);
        expect(await take(site.nats, `outlet+${exchange}`)).toEqual(texts);
      }
    }

    it("from AMQP to an outlet and to a consumer of the subject", async () => {
      const channel = await site.open();
      await row.declare(channel, names);
      for (const exchange of row.passesY ? [x, y] : [x]) await site.setOutlet(exchange, { exchange });
      const plain = {
        durable_name: `plain-${x}`,
        ack_policy: "explicit",
        filter_subjects: [`amqp.${x}`, `amqp.${x}.>`],
      } as const;
      await site.nats.manager.consumers.add("AMQP", { ...plain, filter_subjects: [...plain.filter_subjects] });
      const [received, texts] = [await consume(), numbered("amqp", COUNT)];

      if (row.publish !== undefined) await row.publish(site, names, texts);
      else for (const text of texts) channel.publish(x, key, Buffer.from(text), row.options);
      await channel.waitForConfirms();
      await expect.poll(() => received.length).toBe(queued(texts).length);
      expect(received).toEqual(queued(texts));
      await expectInOutlets(texts);
      expect(await take(site.nats, plain.durable_name)).toEqual(row.bypassesConsumer ? [] : texts);
    });

    it("from a NATS publisher", async () => {
      const [received, texts] = [await consume(), numbered("nats", COUNT)];
      await publishInNats(x, texts);
      await expectInOutlets(texts, [x]);
      if (!row.bypassesPublisher) return await expect.poll(() => received).toEqual(queued(texts));
      if (profile !== "rabbitmq")
        return expect((await (await site.open()).checkQueue(q)).messageCount + received.length).toBe(0);

      const set = await runCommand(["inlet", "set", `${x}-in`, "--exchange", x], { NATS_URL: site.gateway.natsUrl });
      expect(set).toMatchObject({ code: 0, err: "" });
      const through = numbered("inlet", COUNT);
      await publishInNats(`${x}-in`, through);
      await expect.poll(() => received).toEqual(queued(through));
      await expectInOutlets(through);
    });

    it("is shown on the page and stated in the manual as it is", async () => {
      const page = await site.http.get(`exchanges/%2F/${x}/nats`);
      expect(page).toMatchObject({ subject: `amqp.${x}`, outlets: [{ name: x }], consumers: [{ name: `plain-${x}` }] });
      const unreached = page.unreached.map(({ destination }: { destination: string }) => destination);
      expect(unreached).toEqual(row.bypassesPublisher ? [row.passesY ? y : q] : []);
      if (!row.bypassesConsumer && !row.bypassesPublisher) return;
      const cells = manual.find((line) => line.startsWith("| ") && line.includes(`${row.manual}`))?.split("|") ?? [];
      const misses = cells.slice(2, 4).map((cell) => cell.trim().startsWith("no"));
      expect(misses).toEqual([row.bypassesConsumer === true, row.bypassesPublisher === true]);
    });
  });
}
