// Each restricted NATS user of the manual does its job, and reads no other message, record or password hash.
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { jetstream } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { afterEach, expect, it } from "vitest";
import { blocks } from "../docs/readme/documents.ts";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { app, consumer, DocumentedNats, publisher } from "../harness/nats/documented-nats.ts";
import { startNats } from "../harness/nats/server.ts";
import { ownStop, releaseAll } from "../harness/owned.ts";
import { PATIENCE, until } from "../harness/patience.ts";
import { caller, doubler } from "../shovels/call-fixtures.ts";

const ADMIN = { user: "admin", password: "secret" };
/** The body of a message that no NATS user may see. A stored user's record has its name in it too. */
const SECRET = "top-secret";
const SUBSCRIPTIONS = [">", "*.>", "_INBOX.>", "_AMQP.>", "_AMQP.$inbox.>", "_R_.>", "amqp.>", "$KV.>", "$JS.>"];
const PREFIXES = ["_INBOX_audit", "_INBOX_orders", "_INBOX_calc"];
const READS = [
  ...["AMQP", "KV_amqp"].flatMap((stream) => [`STREAM.MSG.GET.${stream}`, `DIRECT.GET.${stream}`]),
  "CONSUMER.MSG.NEXT.AMQP.private",
];

function block(document: string, text: string): string {
  const found = blocks.find((each) => each.document === `docs/${document}` && each.code.includes(text));
  if (found === undefined) throw new Error(`no block of ${document} contains ${text}`);
  return found.code;
}

const usersIn = (conf: string): string => /users: \[(.*)\]/s.exec(conf)?.[1] ?? "";

/** Connects as a user of the manual, and records all that the user can get by subscribing to any subject. */
async function watch(servers: string, user: string, inboxPrefix = "_INBOX") {
  const options = { servers, user, pass: `change-me-${user}` };
  const [nats, observer] = [await connect({ ...options, inboxPrefix }), await connect(options)];
  ownStop(async () => void (await Promise.all([nats.close(), observer.close()])));
  const seen: string[] = [];
  for (const subject of [...SUBSCRIPTIONS, ...PREFIXES.map((prefix) => `${prefix}.>`)])
    observer.subscribe(subject, { callback: (error, message) => void (error ?? seen.push(message.string())) });
  await observer.flush();
  /** Also tries to read the gateway's streams, and fails if JetStream answers with a message. */
  const allSeen = async (): Promise<string> => {
    for (const subject of READS.flatMap((verb) => [`$JS.API.${verb}`, `gateway.${verb}`])) {
      const body = subject.includes("NEXT") ? "1" : '{"seq":1,"next_by_subj":">"}';
      // Another account's own JetStream answers that it has no such stream, or does not answer.
      const answer = await nats.request(subject, body, { timeout: 100 }).then(
        (each) => each.string(),
        () => undefined,
      );
      if (answer !== undefined) expect(answer, `${user}: ${subject}`).toContain('"error"');
    }
    await observer.flush();
    return seen.join("\n");
  };
  return { nats, allSeen };
}

/** nats-server 2.16 turns this on, and then has a domain and an account in the subjects of acknowledgements. */
const LONG_ACKS = "feature_flags { js_ack_fc_v2: true }";
const SERVERS = [
  ["short", ""],
  ["long", LONG_ACKS],
] as const;

/** Starts a server and a gateway as the guide does, with the reference's users too, and runs the guide's commands. */
async function startGuide(flags: string) {
  const users =
    usersIn(block("reference/nats-routes.md", "user: reader")) +
    usersIn(block("operators/nats-accounts.md", "user: audit"));
  const conf = block("users/nats-access.md", "accounts {")
    .replace("users: [", () => `users: [${users}`)
    .replace('"_R_.>"', '"_R_.>", "_INBOX_calc.>"');
  const server = await startNats({ conf: `${flags}\n${conf}` });
  const env = { NATS_URL: server.url, NATS_USER: "gateway", NATS_PASSWORD: "change-me-gateway" };
  const gateway = await bootGateway({
    env: { ...env, AMQP_USER: "admin:secret", AMQP_ALLOW_UNLIMITED_STORAGE: undefined },
    args: ["--profile=rabbitmq", "--management-port=0"],
  });
  const http = new Http(managementUrl(gateway), "admin:secret");
  const channel = await channelOf(await login(gateway.port, ADMIN));
  await channel.assertExchange("orders", "topic");
  const shop = await connect({ servers: server.url, user: "shop", pass: "change-me-shop" });
  await (await jetstream(shop).jetstreamManager()).streams.add({ name: "EVENTS", subjects: ["events.>"] });
  await shop.close();
  const guide = blocks.filter(
    ({ document, code }) => /^docs\/users\/nats(-calls)?\.md$/.test(document) || code.includes("inlet set orders-in"),
  );
  for (const [, command = ""] of guide.flatMap(({ code }) => [...code.matchAll(/^amqp-gateway (\w+ set .*)/gm)])) {
    const withPrefix = command
      .replace('"dest-queue":"rpc"', '$&,"src-reply-prefix":"_INBOX_calc"')
      .replace('"src-stream"', (key) => `"src-api-prefix":"$JS.API.shop",${key}`);
    expect(await runCommand(withPrefix.replaceAll("'", "").split(" "), env)).toMatchObject({ code: 0 });
  }
  await until(async () => (await http.get("shovels")).every(({ state }: { state: string }) => state === "running"));
  for (const [queue, exchange, key] of [
    ["placed", "amq.topic", "*.placed"],
    ["inbound", "orders", "in.#"],
  ] as const) {
    await channel.assertQueue(queue);
    await channel.bindQueue(queue, exchange, key);
  }
  await doubler(channel, "rpc");
  return { url: server.url, env, http, channel, call: await caller(channel) };
}

let guide: Awaited<ReturnType<typeof startGuide>>;

afterEach(releaseAll);

const expectIn = (queue: string, text: string) => expect.poll(() => drain(guide.channel, queue)).toEqual([text]);

async function receive(nats: NatsConnection, subject: string, publish: () => unknown): Promise<string | undefined> {
  const subscription = nats.subscribe(subject, { max: 1 });
  await nats.flush();
  publish();
  for await (const message of subscription) return message.string();
  return undefined;
}

/** Each job uses the text, by which the test finds the messages of one user among those that another has seen. */
const JOBS = {
  reader: async (nats: NatsConnection, text: string, apiPrefix?: string) => {
    guide.channel.publish("orders", "out", Buffer.from(text));
    const outlet = await jetstream(nats, apiPrefix ? { apiPrefix } : {}).consumers.get("AMQP", "outlet+audit");
    await until(async () => {
      const message = await outlet.next();
      return (await message?.ackAck()) === true && message?.string() === text;
    });
  },
  publisher: async (nats: NatsConnection, text: string) => {
    await jetstream(nats).publish("amqp.orders-in.in.new", text);
    await expectIn("inbound", text);
  },
  events: async (nats: NatsConnection, text: string) => {
    nats.publish("shop.eu.placed", text);
    await expectIn("placed", text);
    const publish = () => guide.channel.publish("amq.topic", "invoice.sent", Buffer.from(text));
    expect(await receive(nats, "billing.>", publish)).toBe(text);
  },
  caller: async (nats: NatsConnection) => {
    expect((await nats.request("calc.double", "21", { timeout: PATIENCE })).string()).toBe("42");
  },
  service: async (nats: NatsConnection, text: string) => {
    nats.subscribe("math.add", { max: 1, callback: (_, request) => void request.respond(text) });
    await nats.flush();
    expect(`${(await guide.call("to-math", "")).content}`).toBe(text);
  },
  audit: async (nats: NatsConnection, text: string) => {
    expect(await receive(nats, "amqp.orders.>", () => guide.channel.publish("orders", "seen", Buffer.from(text)))).toBe(
      text,
    );
  },
};

/** Moves a private message and a user's record through the gateway, and through a command. */
async function handleSecrets(): Promise<void> {
  const { channel, http, env } = guide;
  await http.ask("PUT", `users/${SECRET}`, { password: "p", tags: "" });
  await channel.assertQueue("private", { arguments: { "x-queue-type": "quorum" } });
  for (let count = 0; count < 2; count++) channel.sendToQueue("private", Buffer.from(SECRET));
  await until(() => channel.get("private", { noAck: true }));
  expect((await runCommand(["definitions", "export"], env)).out).toContain(SECRET);
}

it.for(SERVERS)(
  "with %s acks, each user in the gateway's account does its job, and reads nothing else",
  async ([, flags]) => {
    guide = await startGuide(flags);
    const prefixes: Record<string, string> = {
      reader: "_INBOX_audit",
      publisher: "_INBOX_orders",
      caller: "_INBOX_calc",
    };
    const users = [];
    for (const [user, job] of Object.entries(JOBS))
      users.push({ user, job, ...(await watch(guide.url, user, prefixes[user])) });
    for (const { user, job, nats } of users) await job(nats, `job of ${user}`);
    await handleSecrets();
    for (const { user, allSeen } of users) {
      const seen = await allSeen();
      expect(seen, user).not.toContain(SECRET);
      // The subscriber's job is to see the exchange through which two other jobs pass.
      const own = user === "audit" ? /job of (audit|reader|publisher)/g : `job of ${user}`;
      expect(seen.replaceAll(own, ""), user).not.toContain("job of");
    }
  },
);

it.for(SERVERS)(
  "with %s acks, an application in another account does every job, and reads nothing else",
  async ([, flags]) => {
    guide = await startGuide(flags);
    const { nats, allSeen } = await watch(guide.url, "shop");
    for (const job of [JOBS.publisher, JOBS.events, JOBS.caller, JOBS.service]) await job(nats, "from the shop");
    await jetstream(nats).publish("events.in.new", "through the stream");
    await expectIn("inbound", "through the stream");
    const shovel = await jetstream(nats).consumers.get("EVENTS", "to-amqp");
    await expect.poll(async () => (await shovel.info()).ack_floor.stream_seq).toBe(1);
    await JOBS.reader(nats, "for the shop", "gateway");
    guide.channel.publish("orders", "out", Buffer.from("for the program"));
    const program = block("users/nats-access.md", "apiPrefix").replace("127.0.0.1:4222", new URL(guide.url).host);
    const cwd = fileURLToPath(new URL("..", import.meta.url));
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program], { cwd });
    expect(stdout).toBe("for the program\n");
    await expect
      .poll(() => guide.http.get("outlets"))
      .toMatchObject([{ messages_ready: 0, messages_unacknowledged: 0 }]);
    await handleSecrets();
    expect(await allSeen()).not.toContain(SECRET);
    expect((await guide.http.get("status")).troubles).not.toContainEqual(
      expect.objectContaining({ kind: "shovel-failed" }),
    );
  },
);

it.for(SERVERS)("with %s acks, an outlet feeds a stream in another account", async ([, flags]) => {
  const manual = readFileSync(new URL("../../docs/reference/nats-routes.md", import.meta.url), "utf8");
  const rows = [...manual.matchAll(/^\| `(\S+)` +\| a (service|stream) +\| (?:with `(to: \S+)`|unchanged)/gm)];
  const exports = rows.map(([, subject, kind]) => `{ ${kind}: "${subject}" }`);
  const imports = rows.map(([, subject, kind, to = ""]) => `{ ${kind}: { account: A, subject: "${subject}" }, ${to} }`);
  const account = (user: string, lines: string) =>
    `{ jetstream: enabled, users: [{ user: ${user}, password: p }], ${lines} }`;
  const accounts = `A ${account("a", `exports: [${exports}]`)}, B ${account("b", `imports: [${imports}]`)}`;
  const server = await startNats({ conf: `${flags}\naccounts { ${accounts} }` });
  const env = { NATS_URL: server.url, NATS_USER: "a", NATS_PASSWORD: "p" };
  const channel = await channelOf(await login((await bootGateway({ env })).port, ADMIN));
  await channel.assertExchange("orders", "topic");
  expect(await runCommand("outlet set jobs --exchange orders --for-stream".split(" "), env)).toMatchObject({ code: 0 });
  const consumer = { name: "outlet+jobs", deliver_subject: "amqp-outlet.amqp.jobs" };
  const stream = { name: "JOBS", sources: [{ name: "AMQP", consumer, external: { api: "gateway" } }] };
  await (await server.connect({ user: "b", pass: "p" })).request("$JS.API.STREAM.CREATE.JOBS", JSON.stringify(stream));
  channel.publish("orders", "paid", Buffer.from("job"));
  const { consumers } = await jetstream(await server.connect({ user: "a", pass: "p" })).jetstreamManager();
  await expect.poll(async () => (await consumers.info("AMQP", consumer.name)).ack_floor.consumer_seq).toBe(1);
});

it("the restricted logins of AMQP_AUTH=nats do their jobs, and read nothing else", async () => {
  const nats = await DocumentedNats.start();
  const { port } = await bootGateway({ env: nats.env });
  const watched = [await watch(nats.server.url, "publisher"), await watch(nats.server.url, "consumer")];
  const channel = await channelOf(await login(port, app));
  await channel.assertExchange("orders", "topic");
  for (const queue of ["invoices", "private"]) await channel.assertQueue(queue);
  await channel.bindQueue("invoices", "orders", "#");
  (await channelOf(await login(port, publisher))).publish("orders", "paid", Buffer.from("invoice"));
  const consuming = await channelOf(await login(port, consumer));
  expect(`${(await until(() => consuming.get("invoices"))).content}`).toBe("invoice");
  for (let count = 0; count < 2; count++) channel.sendToQueue("private", Buffer.from(SECRET));
  await until(() => channel.get("private", { noAck: true }));
  for (const { allSeen } of watched) expect(await allSeen()).not.toContain(SECRET);
});
