// The law of outlets: AMQP clients cannot tell whether one exists. Each drawn scenario runs on a broker with an outlet
// on most exchanges and on one without, and the clients' observations must be equal. AMQP_PROPERTY_SEED draws other
// scenarios.
import type { ConfirmChannel, Options } from "amqplib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { drain, drainMessages } from "../../harness/amqplib/drain.ts";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { isLongRun } from "../../harness/long-run.ts";
import { DocumentedNats } from "../../harness/nats/documented-nats.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { type Random, randomOf } from "../../harness/random.ts";
import { Transactor } from "../../harness/transactor.ts";
import { numbered, openSite, PROFILES, type Profile, type Site, take, takeMessages } from "./site.ts";

const FIRST_SEED = Number(process.env.AMQP_PROPERTY_SEED ?? 1);
const SEEDS = Array.from({ length: isLongRun ? 12 : 2 }, (_, index) => FIRST_SEED + index);
const KEYS = ["", "eu", "eu.paid", "us.paid", "us.sent"];
const PUBLISHES = 60;
const operator = { user: "operator", password: "operator" };
const limited = { user: "limited", password: "limited" };

interface Publish {
  readonly exchange: string;
  readonly key: string;
  readonly options: Options.Publish;
}

function drawScenario(random: Random, profile: Profile, prefix: string) {
  const hasProfile = profile === "rabbitmq";
  const names = (kind: string) => [0, 1, 2, 3].map((index) => `${prefix}${kind}${index}`);
  const kinds = ["direct", "fanout", "topic", "topic", ...(hasProfile ? ["headers", "x-modulus-hash"] : [])];
  const patterns = [...KEYS, "*.paid", "eu.#", ...(hasProfile ? ["#.paid"] : [])];
  const settings = [{}, { "x-max-priority": 3 }, { "x-max-length": 4, "x-overflow": "reject-publish" }];
  const exchanges = names("x").map((name, index, all) => ({
    name,
    kind: random.pick(kinds),
    alternate: random.chance(0.5) ? all[index + 1] : undefined,
    hasOutlet: random.chance(0.8),
  }));
  const queues = names("q").map((name) => ({ name, arguments: hasProfile ? random.pick(settings) : {} }));
  const bindings = Array.from({ length: 7 }, () => {
    const { name: source, kind } = random.pick(exchanges);
    const toExchange = hasProfile && random.chance(0.25);
    const destination = random.pick(names(toExchange ? "x" : "q"));
    const args = kind === "headers" ? { region: random.pick(["eu", "us"]) } : {};
    return { source, destination, toExchange, key: random.pick(kind === "topic" ? patterns : KEYS), args };
  });
  const publishes = Array.from({ length: PUBLISHES }, (): Publish => {
    const options = {
      mandatory: random.chance(0.3),
      headers: { region: random.pick(["eu", "us"]) },
      ...(random.chance(0.3) && { priority: random.integer(0, 3) }),
      ...(random.chance(0.15) && { CC: random.pick(KEYS.slice(1)) }),
      ...(random.chance(0.15) && { BCC: random.pick(KEYS.slice(1)) }),
    };
    return { exchange: random.pick(exchanges).name, key: random.pick(KEYS), options };
  });
  const subjects = [
    ...exchanges.flatMap(({ name }) => [
      `amqp.${name}`,
      random.pick([`amqp.${name}.>`, `amqp.${name}.>`, `amqp.${name}.eu.>`]),
    ]),
    ...queues.map(({ name }) => `amqp._.${name}`),
  ];
  return { exchanges, queues, bindings, publishes, permitted: subjects.filter(() => random.chance(0.8)) };
}

type Scenario = ReturnType<typeof drawScenario>;

async function declare(site: Site, { exchanges, queues, bindings }: Scenario): Promise<void> {
  const channel = await site.open();
  for (const { name, kind, alternate } of exchanges)
    await channel.assertExchange(name, kind, alternate === undefined ? {} : { alternateExchange: alternate });
  for (const { name, arguments: args } of queues) await channel.assertQueue(name, { arguments: args });
  for (const { source, destination, toExchange, key, args } of bindings)
    await channel[toExchange ? "bindExchange" : "bindQueue"](destination, source, key, args);
}

/** A restricted login awaits each answer, because a refusal closes its channel. */
async function observe(site: Site, { publishes, queues }: Scenario, isRestricted: boolean) {
  const returned: string[] = [];
  const connection = await login(site.gateway.port, isRestricted ? limited : operator);
  const open = async () => {
    const opened = await channelOf(connection);
    return opened.on("return", ({ content }) => returned.push(`${content}`));
  };
  let channel = await open();
  const answers: Promise<string>[] = [];
  for (const [index, { exchange, key, options }] of publishes.entries()) {
    const { codes } = channel;
    const answer = new Promise((resolve) => channel.publish(exchange, key, Buffer.from(`${index}`), options, resolve));
    answers.push(answer.then((error) => (error === null ? "ack" : `${codes[0] ?? "nack"}`)));
    if (isRestricted && (await answers.at(-1)) === "403") channel = await open();
  }
  const outcomes = await Promise.all(answers);
  const reader = await site.open();
  const delivered = [];
  for (const { name } of queues)
    for (const { content, fields, properties } of await drainMessages(reader, name))
      delivered.push({ name, text: `${content}`, exchange: fields.exchange, key: fields.routingKey, properties });
  return { outcomes, returned, delivered };
}

describe.each(PROFILES)("with the profile %s", (profile) => {
  const scenarios = SEEDS.flatMap((seed) =>
    [false, true].map((isRestricted) => {
      const prefix = `s${seed}${isRestricted ? "r" : "f"}`;
      return { seed, isRestricted, scenario: drawScenario(randomOf(seed, prefix), profile, prefix) };
    }),
  );
  const sites: Site[] = [];
  const outcomes = new Set<string>();

  beforeAll(async () => {
    const permitted = scenarios.flatMap(({ scenario }) => scenario.permitted);
    const further = [
      "$SYS.REQ.USER.INFO",
      "amqp.main.>",
      "amqp.spare.>",
      "$JS.API.CONSUMER.MSG.NEXT.AMQP.work",
      "$JS.ACK.AMQP.work.>",
    ];
    const publish = JSON.stringify([...further, ...permitted]);
    for (let count = 0; count < 2; count++) {
      const server = await DocumentedNats.start();
      await server.addUser(
        `{ user: operator, password: operator }, { user: limited, password: limited, permissions { publish: ${publish}, subscribe: ["_INBOX.>"] } }`,
      );
      const site = await openSite(profile, server.env, operator);
      await until(() => site.open(limited).then(Boolean, () => false));
      sites.push(site);
    }
  });
  afterAll(releaseAll);

  it.each(scenarios)("scenario $seed, restricted: $isRestricted", async ({ scenario, isRestricted }) => {
    const [plain, withOutlets] = sites as [Site, Site];
    for (const site of sites) await declare(site, scenario);
    const outlets = scenario.exchanges.filter(({ hasOutlet }) => hasOutlet).map(({ name }) => name);
    for (const exchange of outlets) await withOutlets.setOutlet(exchange, { exchange });

    const seen = await observe(withOutlets, scenario, isRestricted);
    expect(seen).toEqual(await observe(plain, scenario, isRestricted));
    for (const outcome of seen.outcomes) outcomes.add(outcome);

    for (const exchange of outlets) {
      const messages = await takeMessages(withOutlets.nats, `outlet+${exchange}`);
      expect(messages.filter(({ headers }) => headers?.has("Amqp-Bcc"))).toEqual([]);
      const got = messages.map((message) => Number(message.string()));
      expect(got, "once and in order").toEqual([...new Set(got)].sort((a, b) => a - b));
      const owed = scenario.publishes.flatMap((each, index) => {
        const isConfirmed = seen.outcomes[index] === "ack" && !seen.returned.includes(`${index}`);
        return each.exchange === exchange && isConfirmed ? index : [];
      });
      expect(got).toEqual(expect.arrayContaining(owed));
      expect(got.filter((index) => seen.outcomes[index] === "403")).toEqual([]);
    }
  });

  it("the scenarios include refusals", () => {
    expect([...outcomes]).toEqual(expect.arrayContaining(["ack", "403"]));
  });

  async function declareMain(channel: ConfirmChannel): Promise<void> {
    await channel.assertExchange("spare", "fanout");
    await channel.assertExchange("main", "topic", { alternateExchange: "spare" });
    for (const queue of ["all", "work"]) await channel.assertQueue(queue);
    await channel.bindQueue("all", "main", "bound");
    await channel.bindQueue("all", "spare", "");
  }

  it("a restricted login's messages keep their order when only some need a copy", async () => {
    const site = sites[1] as Site;
    const reader = await site.open();
    await declareMain(reader);
    await site.setOutlet("main", { exchange: "main" });
    const [channel, texts] = [await site.open(limited), numbered("m", 400)];
    for (const [index, text] of texts.entries())
      channel.publish("main", index < 200 || index % 3 > 0 ? "bound" : "other", Buffer.from(text.padEnd(2_000)));
    await channel.waitForConfirms();
    expect((await drain(reader, "all")).map((text) => text.trim())).toEqual(texts);
    expect((await take(site.nats, "outlet+main")).map((text) => text.trim())).toEqual(texts);
  });

  it.each(["a forbidden publish", "a forbidden acknowledgement"])(
    "a transaction with a copy and %s is refused",
    async (fault) => {
      const site = sites[1] as Site;
      const reader = await site.open();
      reader.sendToQueue("work", Buffer.from("job"));
      await reader.waitForConfirms();
      const client = await Transactor.connect(site.gateway.port, undefined, limited);
      const id = await client.declare();
      await client.send(await client.sender("/exchanges/main/other"), "copied", id);
      if (fault === "a forbidden publish") await client.send(await client.sender("/queues/all"), "forbidden", id);
      else client.accept(await client.take(await client.receiver("/queues/work", 1)), id);
      expect(await client.discharge(id)).toMatchObject({
        type: "rejected",
        error: { description: expect.stringContaining("refused") },
      });
      client.destroy();
      expect(await take(site.nats, "outlet+main")).toEqual([]);
      expect(await drain(reader, "all")).toEqual([]);
    },
  );
});
