// Classic queues with checkpoints: without a consumer, or with one in the memory of a NATS server, which forgets it at
// each restart.
import { once } from "node:events";
import { join } from "node:path";
import type { ConfirmChannel, GetMessage } from "amqplib";
import rhea from "rhea";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { drain, drainMessages } from "../../harness/amqplib/drain.ts";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { publish } from "../../harness/amqplib/priorities.ts";
import { type BootedGateway, type BootOptions, bootGateway } from "../../harness/gateways/booted.ts";
import { start } from "../../harness/gateways/command.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { inLongRun } from "../../harness/long-run.ts";
import { openNats } from "../../harness/nats/client.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";

type Env = Record<string, string>;
const PROFILE = { AMQP_PROFILE: "rabbitmq" };
const CONSUMERS = { ...PROFILE, AMQP_CLASSIC_QUEUES: "consumers" };
const QUORUM = { arguments: { "x-queue-type": "quorum" } };

afterAll(releaseAll);

async function startSite(common: Env = PROFILE) {
  const nats = await startNats();
  const gateways: BootedGateway[] = [];
  const native = await openNats(nats.url);
  onTestFinished(async () => {
    await native.close();
    await Promise.all(gateways.map((gateway) => gateway.stop()));
    await nats.stop();
  });
  const env = { NATS_URL: nats.url, ...common };
  async function add<G extends BootedGateway>(begin: (options: BootOptions) => Promise<G>, more: Env = {}) {
    const gateway = await begin({ env: { ...env, ...more } });
    gateways.push(gateway);
    const channel = async (vhost = "/") =>
      await channelOf(await login(gateway.port, { user: "guest", password: "guest", vhost }));
    return { ...gateway, channel };
  }
  return {
    nats,
    native,
    env,
    gateway: (more?: Env) => add(bootGateway, more),
    /** A gateway that the test sends a signal to. */
    process: () => add(startGateway),
    async restartNats() {
      await nats.kill("SIGTERM");
      await nats.restart();
    },
    /** Of all consumers, whether they are in memory. */
    async storage() {
      const names = await native.consumers();
      return await Promise.all(names.map(async (name) => (await native.consumer(name)).mem_storage === true));
    },
    async checkpoints() {
      return (await native.manager.streams.info("AMQP", { subjects_filter: "amqp.$pos.*" })).state.subjects ?? {};
    },
  };
}

/** A redelivered message ends with `!`. */
const shown = (messages: readonly GetMessage[]) =>
  messages.map(({ content, fields }) => `${content}${fields.redelivered ? "!" : ""}`).join(" ");
const remaining = async (channel: ConfirmChannel, queue: string) => shown(await drainMessages(channel, queue));

/** Gets four messages, acknowledges the first and the third, and requeues the others. */
async function settleSome(channel: ConfirmChannel, queue: string): Promise<void> {
  const got: GetMessage[] = [];
  while (got.length < 4) got.push((await channel.get(queue)) as GetMessage);
  for (const [index, message] of got.entries())
    if (index % 2 === 0) channel.ack(message);
    else channel.nack(message);
  await channel.checkQueue(queue);
}

const PLAIN = { options: {}, words: "a b c d e f", left: "b! d! e f" };
const KINDS = {
  durable: PLAIN,
  "non-durable": { ...PLAIN, options: { durable: false } },
  priorities: { options: { maxPriority: 2 }, words: "0a 1b 2c 0d 1e 2f", left: "2f! 1e! 0a 0d" },
};

describe.each([
  ["/", PROFILE],
  ["/", { AMQP_PROFILE: "hip" }],
  ...inLongRun(
    ["shop", { ...PROFILE, AMQP_VHOSTS: "shop" }],
    ["own", { ...PROFILE, AMQP_VHOSTS: "own", AMQP_STREAM_PER_VHOST: "1" }],
  ),
] as const)("in %s with %j", (vhost, env) => {
  const kinds = Object.entries(KINDS).filter(([name]) => env.AMQP_PROFILE !== "hip" || name === "non-durable");

  async function settleAll(channel: ConfirmChannel) {
    for (const [name, { options, words }] of kinds) {
      await channel.assertQueue(name, options);
      await publish(channel, name, words);
      await settleSome(channel, name);
    }
  }

  it("a restart of NATS while no gateway owns a queue repeats nothing, and flags only what clients have seen", async () => {
    const site = await startSite(env);
    const [first, second] = [await site.gateway(), await site.gateway()];
    const channel = await second.channel(vhost);
    await settleAll(await first.channel(vhost));
    await first.stop();
    await site.restartNats();
    for (const [name, { left }] of kinds) {
      expect((await channel.checkQueue(name)).messageCount, name).toBe(4);
      expect(await remaining(channel, name), name).toBe(left);
    }
  });

  it("what a passive declare has confirmed survives a kill of the owner and NATS together", async () => {
    const site = await startSite(env);
    const [first, second] = [await site.process(), await site.gateway()];
    const channel = await second.channel(vhost);
    await settleAll(await first.channel(vhost));
    await Promise.all([first.kill("SIGKILL"), site.nats.restart()]);
    for (const [name, { left }] of kinds)
      expect(await remaining(channel, name), name).toBe(left.replace(/(\w)( |$)/g, "$1!$2"));
  });
});

it("messages that a crashed gateway delivered after its last checkpoint are flagged after a later orderly restart", async () => {
  const site = await startSite();
  const [first, second] = [await site.process(), await site.gateway()];
  const channel = await first.channel();
  await channel.assertQueue("q");
  await publish(channel, "q", "seen");
  await channel.get("q");
  await first.kill("SIGKILL");
  const fleet = async () => (await (await site.native.bucket()).get("fleet"))?.json<{ suspect?: number }>();
  await expect.poll(async () => (await fleet())?.suspect).toBeGreaterThan(0);
  await publish(await second.channel(), "q", "new");
  await second.stop();
  await site.restartNats();
  expect(await remaining(await (await site.gateway()).channel(), "q")).toBe("seen! new");
});

it.for([1_000, 3_000])(
  "a gateway that stops while NATS is away for %i ms leaves its deliveries flagged",
  async (ms) => {
    const site = await startSite();
    const [second, first] = [await site.gateway(), await site.process()];
    const channel = await first.channel();
    await channel.assertQueue("q");
    await publish(channel, "q", "seen");
    await channel.get("q");
    await site.nats.kill("SIGKILL");
    await Promise.all([first.kill("SIGTERM"), site.nats.restart(ms)]);
    expect(await remaining(await until(() => second.channel().catch(() => false as const)), "q")).toBe("seen!");
  },
);

it("a message keeps its failures when the gateway and NATS are killed together", async () => {
  const site = await startSite();
  const first = await site.process();
  const before = await first.channel();
  await before.assertQueue("q");
  await publish(before, "q", "poison");
  for (let failures = 0; failures < 3; failures++) {
    const channel = await first.channel();
    await channel.get("q");
    await channel.close();
  }
  await before.checkQueue("q");
  await Promise.all([first.kill("SIGKILL"), site.nats.restart()]);
  const connection = rhea
    .create_container()
    .connect({ host: "127.0.0.1", port: (await site.gateway()).port, reconnect: false });
  onTestFinished(() => connection.close());
  const [{ message }] = await once(connection.open_receiver("/queues/q"), "message");
  expect(message.delivery_count).toBe(3);
});

it("a forged checkpoint loses no message", async () => {
  const site = await startSite();
  const first = await site.gateway();
  const channel = await first.channel();
  for (const queue of ["victim", "own"]) await channel.assertQueue(queue);
  await publish(channel, "victim", "a b");
  await publish(channel, "own", "c");
  await drain(channel, "own");
  await first.stop();
  const real = await site.native.manager.streams.getMessage("AMQP", { last_by_subj: "amqp.$pos.own" });
  await site.native.stream.publish("amqp.$pos.victim", real?.data);
  await site.restartNats();
  expect(await remaining(await (await site.gateway()).channel(), "victim")).toBe("a! b!");
});

it("a checkpoint that has passed the messages of a lost filter is void", async () => {
  const site = await startSite(CONSUMERS);
  const first = await site.process();
  const channel = await first.channel();
  await channel.assertQueue("q");
  await channel.bindQueue("q", "amq.direct", "key");
  const { filter_subjects, ...config } = await site.native.consumer("q");
  const update = { stream_name: "AMQP", action: "update", config: { ...config, filter_subject: "amqp._.q" } };
  // Paused, so that the trim does not find the damage before the checkpoint is written.
  process.kill(first.pid, "SIGSTOP");
  await site.native.nats.request("$JS.API.CONSUMER.CREATE.AMQP.q", JSON.stringify(update));
  await site.native.stream.publish("amqp.amq=2Edirect.key", "skipped");
  await site.native.stream.publish("amqp._.q", "passed");
  process.kill(first.pid, "SIGCONT");
  await channel.get("q", { noAck: true });
  await channel.checkQueue("q");
  await expect.poll(() => first.lines.map(({ msg }) => msg).join()).toContain("had lost a filter");
  await expect.poll(() => site.storage().catch(() => [])).toEqual([true]);
  await first.stop();
  await site.restartNats();
  const left = await drain(await (await site.gateway()).channel(), "q");
  expect(left).toContain("skipped");
});

it("behind a queue that nobody reads, only the last checkpoint of each queue stays", async () => {
  const site = await startSite();
  const first = await site.gateway();
  const channel = await first.channel();
  for (const queue of ["unread", "busy", "deleted"]) await channel.assertQueue(queue);
  for (const queue of ["unread", "busy", "deleted"]) await channel.bindQueue(queue, "amq.fanout", "");
  for (let round = 0; round < 20; round++) {
    await publish(channel, "", `m${round}`, "amq.fanout");
    for (const queue of ["busy", "deleted"]) {
      await drain(channel, queue);
      await channel.checkQueue(queue);
    }
  }
  await channel.deleteQueue("deleted");
  await expect.poll(() => site.checkpoints()).toEqual({ "amqp.$pos.busy": 1 });
  await first.stop();
  await site.restartNats();
  const after = await (await site.gateway()).channel();
  expect([(await drain(after, "busy")).length, (await drain(after, "unread")).length]).toEqual([0, 20]);
});

it("a full stream takes the checkpoint of an orderly stop", async () => {
  const site = await startSite({ ...PROFILE, AMQP_STREAM_MAX_BYTES: "2MiB" });
  const first = await site.gateway();
  const [channel, filler] = [await first.channel(), await first.channel()];
  for (const queue of ["unread", "q"]) await channel.assertQueue(queue);
  await publish(channel, "unread", "head");
  await publish(channel, "q", PLAIN.words);
  for (let count = 0; count < 100; count++) filler.sendToQueue("unread", Buffer.alloc(20_000));
  await expect.poll(() => first.lines.map(({ msg }) => msg).join()).toContain("the stream is full");
  await settleSome(channel, "q");
  await first.stop();
  await site.restartNats();
  expect(await remaining(await (await site.gateway()).channel(), "q")).toBe(PLAIN.left);
});

it("a purge survives the loss of the consumer", async () => {
  const site = await startSite();
  const first = await site.process();
  const channel = await first.channel();
  for (const queue of ["unread", "q"]) await channel.assertQueue(queue);
  for (const queue of ["unread", "q"]) await channel.bindQueue(queue, "amq.fanout", "");
  await publish(channel, "", "held b c", "amq.fanout");
  await channel.get("q");
  expect((await channel.purgeQueue("q")).messageCount).toBe(2);
  await Promise.all([first.kill("SIGKILL"), site.nats.restart()]);
  expect(await remaining(await (await site.gateway()).channel(), "q")).toBe("held!");
});

it.for(["runs", ...inLongRun("has stopped")])("a backup has the checkpoints while the gateway %s", async (state) => {
  const folder = temporaryFolder("checkpoints");
  const [source, archive, target] = [join(folder, "source"), join(folder, "archive"), join(folder, "target")];
  const open = async (dataDir: string) => {
    const gateway = await startGateway({ dataDir, env: PROFILE });
    onTestFinished(() => gateway.stop());
    return { gateway, channel: await channelOf(await login(gateway.port, { user: "guest", password: "guest" })) };
  };
  const { gateway, channel } = await open(source);
  await channel.assertQueue("q", KINDS.priorities.options);
  await publish(channel, "q", KINDS.priorities.words);
  await settleSome(channel, "q");
  if (state === "has stopped") await gateway.stop();
  const env = { NATS_SERVER_BIN: process.env.NATS_SERVER_BIN };
  expect(await start(["backup", archive, "--data-dir", source], env).end).toMatchObject({ code: 0 });
  expect(await start(["restore", archive, "--data-dir", target], env).end).toMatchObject({ code: 0 });
  const expected = state === "runs" ? "2f! 1e! 0a! 0d!" : KINDS.priorities.left;
  expect(await remaining((await open(target)).channel, "q")).toBe(expected);
});

it("a command counts a queue after a restart of NATS, although no gateway runs", async () => {
  const site = await startSite();
  const first = await site.gateway();
  const channel = await first.channel();
  await channel.assertQueue("q");
  await publish(channel, "q", "a b c");
  await channel.get("q", { noAck: true });
  await first.stop();
  await site.restartNats();
  const { out } = await start(["queue", "list", "--json"], { NATS_URL: site.nats.url }).end;
  expect(JSON.parse(out)).toMatchObject([{ name: "q", messages_ready: 2 }]);
});

it("the backlog of a queue whose record was lost stays while NATS has its consumer", async () => {
  const site = await startSite(CONSUMERS);
  const first = await site.gateway();
  const channel = await first.channel();
  await channel.assertQueue("lost");
  await publish(channel, "lost", "backlog");
  await first.stop();
  await site.native.manager.streams.purge("KV_amqp", { filter: "$KV.amqp.q.lost" });
  const { lines } = await site.gateway();
  await expect.poll(() => lines).toContainEqual(expect.objectContaining({ queue: "lost", messages: 1 }));
});

it("only queues with replicated consumers count towards their limit", async () => {
  const site = await startSite({ ...PROFILE, AMQP_MAX_REPLICATED_QUEUES: "1" });
  const channel = await (await site.gateway()).channel();
  await channel.assertQueue("quorum", QUORUM);
  await channel.assertQueue("classic");
  const command = async (args: string[], input?: object) => {
    const { out, err } = await start(args, { NATS_URL: site.nats.url }, JSON.stringify(input)).end;
    return out + err;
  };
  const imported = (options: object) =>
    command(["definitions", "import", "-"], { queues: [{ name: "new", vhost: "/", durable: true, ...options }] });
  expect(await imported(QUORUM)).toContain("1 more would exceed its limit of 1");
  await imported({});
  await channel.checkQueue("new");
  expect(await command(["check"])).toMatch(/replicated queues +1 of 1/);
  await expect(channel.assertQueue("more", QUORUM)).rejects.toThrow("AMQP_MAX_REPLICATED_QUEUES");
});

describe("stored queues convert", () => {
  const REPLICATED = { AMQP_CLASSIC_QUEUES: "replicated" };

  it.for([
    ["to the reader", REPLICATED, {}, [false], []],
    ["back to consumers in memory", {}, CONSUMERS, [], [true]],
    ...inLongRun(
      ["from consumers in memory", CONSUMERS, {}, [true], []],
      ["back to replicated consumers", {}, REPLICATED, [], [false]],
    ),
  ] as const)("%s in a rolling restart, while a client consumes", async ([, before, after, from, to]) => {
    const site = await startSite();
    const first = await site.gateway(before);
    const second = await site.gateway(before);
    const early = await first.channel();
    for (const name of ["durable", "priorities"] as const) {
      await early.assertQueue(name, KINDS[name].options);
      await publish(early, name, KINDS[name].words);
      await settleSome(early, name);
    }
    await early.assertQueue("busy");
    expect(await site.storage()).toEqual(Array(5).fill(from).flat());
    await first.stop();
    const third = await site.gateway(after);
    const channel = await third.channel();
    const received: string[] = [];
    await channel.consume("busy", (message) => {
      received.push(`${message?.content}`);
      if (message !== null) channel.ack(message);
    });
    await second.stop();
    const sent: string[] = [];
    const records = async () => {
      const bucket = await site.native.bucket();
      const keys = (await site.native.keys("q.")).filter((key) => key.startsWith("q."));
      return await Promise.all(keys.map(async (key) => (await bucket.get(key))?.json<Record<string, unknown>>()));
    };
    const isConverted = async () =>
      (await records()).every(
        (each) => !each?.isConverting && !!each?.epoch === (to[0] ?? true) && !!each?.reader === (to.length === 0),
      );
    while (!(await isConverted())) await publish(channel, "busy", sent[sent.push(`m${sent.length}`) - 1] ?? "");
    await expect.poll(() => site.storage()).toEqual(Array(5).fill(to).flat());
    await expect.poll(() => received).toEqual(sent);
    await channel.checkQueue("busy");
    await third.stop();
    await site.restartNats();
    const last = await (await site.gateway(after)).channel();
    for (const name of ["durable", "priorities"] as const) expect(await remaining(last, name)).toBe(KINDS[name].left);
    expect(await drain(last, "busy")).toEqual([]);
  });

  it("back when the profile is turned off", async () => {
    const site = await startSite();
    const first = await site.gateway();
    const channel = await first.channel();
    await channel.assertQueue("q");
    await publish(channel, "q", PLAIN.words);
    await settleSome(channel, "q");
    await first.stop();
    await site.restartNats();
    const second = await site.gateway({ AMQP_PROFILE: "hip" });
    await expect.poll(() => second.lines.map(({ msg }) => msg).join()).toContain("converted the consumers");
    expect(await site.storage()).toEqual([false]);
    expect(await remaining(await second.channel(), "q")).toBe(PLAIN.left);
  });
});
