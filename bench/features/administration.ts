// The rows for single requests: declarations, gets, logins, the management API and the commands.
import { equal, ok } from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Channel } from "amqplib";
import { BARE_ENV } from "../../e2e/harness/gateways/gateway.ts";
import { removeFolder, temporaryFolder } from "../../e2e/harness/owned.ts";
import { until } from "../../e2e/harness/patience.ts";
import { PATTERNS, type Pattern, runPattern } from "../everyday/patterns.ts";
import { QUORUM } from "./messaging.ts";
import { BODY, expectLength, filledQueue } from "./traffic.ts";
import { dial, type Row, type Rows, type Trial, times, uniqueName } from "./trial.ts";

const ALL_RIGHTS = { configure: ".*", write: ".*", read: ".*" };
const BACKLOG = 10_000;
const IMPORTED_QUEUES = 500;

/** Times steps that each leave an object behind. */
function timeEach(trial: Trial, usual: number, step: (index: number) => Promise<unknown>): Promise<number> {
  return trial.once(trial.scaled(usual), () => times(trial.scaled(usual), step));
}

const binds =
  (args: object): Row =>
  async (trial) => {
    const [exchange, queue] = [await trial.exchange("topic"), await trial.queue(args)];
    await timeEach(trial, 200, (index) => trial.channel.bindQueue(queue, exchange, `${index}.*`));
    equal((await trial.http("GET", `exchanges/%2F/${exchange}/bindings/source`)).length, trial.scaled(200));
  };

const subscriptions =
  (args: object): Row =>
  async (trial) => {
    const [queue, { channel }] = [await trial.queue(args), trial];
    await trial.sustain(1, async () => channel.cancel((await channel.consume(queue, () => undefined)).consumerTag));
  };

/** Imports a virtual host with three bindings for each queue. */
async function importQueues(trial: Trial): Promise<string> {
  const vhost = uniqueName();
  await trial.put(`vhosts/${vhost}`);
  const names = Array.from({ length: trial.scaled(IMPORTED_QUEUES) }, (_, index) => `queue-${index}`);
  const binding = { source: "amq.topic", destination_type: "queue", arguments: {} };
  await trial.http("POST", `definitions/${vhost}`, {
    queues: names.map((name) => ({ name, durable: true, auto_delete: false, arguments: {} })),
    bindings: names.flatMap((name) =>
      [1, 2, 3].map((id) => ({ ...binding, destination: name, routing_key: `${name}.${id}` })),
    ),
  });
  return vhost;
}

const besideImport =
  (ask: (trial: Trial, vhost: string) => Promise<unknown>): Row =>
  async (trial) => {
    const vhost = await importQueues(trial);
    await trial.sustain(1, () => ask(trial, vhost));
  };

const ofBacklog =
  (ask: (trial: Trial, queue: string) => Promise<unknown>): Row =>
  async (trial) => {
    const queue = await filledQueue(trial, trial.scaled(BACKLOG));
    await trial.sustain(1, () => ask(trial, queue));
  };

/** Times one operation on all messages of a queue, which must leave it empty. */
const onBacklog =
  (work: (trial: Trial, queue: string, count: number) => Promise<unknown>, args: object = {}): Row =>
  async (trial) => {
    const count = trial.scaled(BACKLOG);
    const queue = await filledQueue(trial, count, args);
    await trial.once(count, () => work(trial, queue, count));
    await expectLength(trial, queue, 0);
  };

/** The button "Move all" of the management page. RabbitMQ's page starts a shovel for it. */
async function moveAll(trial: Trial, from: string, count: number): Promise<void> {
  const to = await trial.queue();
  const ends = { "src-uri": "amqp://", "src-queue": from, "dest-uri": "amqp://", "dest-queue": to };
  if (trial.broker.gateway !== undefined) await trial.http("POST", `queues/%2F/${from}/move`, { to_queue: to });
  else await trial.put(`parameters/shovel/%2F/${from}`, { value: { ...ends, "src-delete-after": "queue-length" } });
  await until(async () => (await trial.channel.checkQueue(to)).messageCount === count);
}

async function getQueue(trial: Trial, queue: string): Promise<void> {
  equal((await trial.http("GET", `queues/%2F/${queue}`)).name, queue);
}

const fromPattern =
  (pattern: Pattern): Row =>
  (trial) => {
    const count = trial.scaled(pattern.count);
    return runPattern(pattern, trial.broker.port, count, async (work) => void (await trial.once(count, work)));
  };

export const ADMINISTRATION: Rows = {
  "everyday: worker with prefetch 1": fromPattern(PATTERNS.worker),
  "everyday: get and acknowledge": fromPattern(PATTERNS.get),
  "everyday: poll an empty queue": fromPattern(PATTERNS.getEmpty),
  "everyday: passive declare with a backlog": fromPattern(PATTERNS.passive),
  "everyday: call over a reply queue": fromPattern(PATTERNS.rpc),
  "everyday: declare, bind, consume and delete": fromPattern(PATTERNS.subscription),
  "declare: the queue before each publish": fromPattern(PATTERNS.redeclare),
  "declare: an exchange": (trial) => timeEach(trial, 200, () => trial.exchange("topic")),
  "declare: a queue": (trial) => timeEach(trial, 200, () => trial.queue()),
  "declare: a quorum queue": (trial) => timeEach(trial, 50, () => trial.queue(QUORUM)),
  "declare: the exchange before each publish": async (trial) => {
    const [exchange, queue] = [await trial.exchange("fanout"), await trial.queue()];
    const channel = await (await trial.connect()).createChannel();
    await channel.bindQueue(queue, exchange, "");
    const published = await trial.sustain(1, async () => {
      await channel.assertExchange(exchange, "fanout");
      channel.publish(exchange, "", BODY, { persistent: true });
    });
    await expectLength(trial, queue, published);
  },
  "bind: classic queue": binds({}),
  "bind: quorum queue": binds(QUORUM),
  "bind: 20 channels at once": async (trial) => {
    const [exchange, queue, connection] = [await trial.exchange("topic"), await trial.queue(), await trial.connect()];
    const [channels, count] = [await times(20, () => connection.createChannel()), trial.scaled(25)];
    const bindAll = (channel: Channel, id: number): Promise<unknown> =>
      times(count, (index) => channel.bindQueue(queue, exchange, `${id}.${index}.*`));
    await trial.once(20 * count, () => Promise.all(channels.map(bindAll)));
  },
  "subscribe and cancel: classic queue": subscriptions({}),
  "subscribe and cancel: quorum queue": subscriptions(QUORUM),
  "connect: TLS": (trial) => trial.sustain(1, async () => (await dial(trial.broker, { isTls: true })).close()),
  "connect: stored password": async (trial) => {
    const user = uniqueName();
    await trial.put(`users/${user}`, { password: "guest", tags: "" });
    await trial.put(`permissions/%2F/${user}`, ALL_RIGHTS);
    await trial.sustain(1, async () => (await dial(trial.broker, { user })).close());
  },
  "HTTP: publish": async (trial) => {
    const message = { routing_key: await trial.queue(), properties: {}, payload: "x", payload_encoding: "string" };
    await trial.sustain(1, async () =>
      ok((await trial.http("POST", "exchanges/%2F/amq.default/publish", message)).routed),
    );
  },
  "HTTP: peek at 10 messages": ofBacklog(async (trial, queue) => {
    const request = { count: 10, ackmode: "ack_requeue_true", encoding: "auto" };
    equal((await trial.http("POST", `queues/%2F/${queue}/get`, request)).length, Math.min(10, trial.scaled(BACKLOG)));
  }),
  "HTTP: one queue with a backlog": ofBacklog(getQueue),
  "HTTP: import 500 queues": (trial) => trial.once(trial.scaled(IMPORTED_QUEUES), () => importQueues(trial)),
  "HTTP: list 500 queues": besideImport(async (trial, vhost) =>
    equal((await trial.http("GET", `queues/${vhost}`)).length, trial.scaled(IMPORTED_QUEUES)),
  ),
  "HTTP: export 500 queues": besideImport(async (trial, vhost) =>
    equal((await trial.http("GET", `definitions/${vhost}`)).queues.length, trial.scaled(IMPORTED_QUEUES)),
  ),
  "HTTP: overview beside 500 queues": besideImport(async (trial) =>
    ok((await trial.http("GET", "overview")).object_totals),
  ),
  "HTTP: create and delete a virtual host": (trial) =>
    trial.sustain(1, async () => {
      const path = `vhosts/${uniqueName()}`;
      for (const method of ["PUT", "DELETE"]) await trial.http(method, path);
    }),
  "Move all: classic queue": onBacklog(moveAll),
  "Move all: quorum queue": onBacklog(moveAll, QUORUM),
};

/** These rows run beside 300 connections with ten consumers each. */
export const BESIDE_CONSUMERS: Rows = {
  "3,000 consumers: one queue over HTTP": async (trial) => {
    const queue = await trial.queue();
    await trial.channel.consume(queue, () => undefined);
    await trial.sustain(1, () => getQueue(trial, queue));
  },
  "3,000 consumers: connect under max-connections": async (trial) => {
    await trial.put("vhost-limits/%2F/max-connections", { value: 100_000 });
    await timeEach(trial, 50, () => trial.connect());
  },
};

/** Runs a command of the broker's own build, and checks that its output has `expected`. */
async function command({ broker: { gateway } }: Trial, words: string, expected = ""): Promise<void> {
  ok(gateway);
  const env = { ...BARE_ENV, AMQP_PROFILE: "rabbitmq", NATS_URL: gateway.natsUrl, NATS_NKEY: gateway.natsSeedFile };
  const { stdout } = await promisify(execFile)(process.execPath, [gateway.bin, ...words.split(" ")], {
    env,
    maxBuffer: 2 ** 28,
  })
    // The exit code of `status` reports warnings, which a busy machine can cause.
    .catch((error) => (words === "status" && error.stdout !== "" ? error : Promise.reject(error)));
  ok(stdout.includes(expected), `the output of "${words}" lacks "${expected}"`);
}

/** Each time includes the start of the command's process. */
export const COMMANDS: Rows = {
  "command: status beside 500 queues": besideImport((trial) => command(trial, "status")),
  "command: topology of 500 queues": besideImport((trial, vhost) =>
    command(trial, `topology --vhost ${vhost}`, "queue-0"),
  ),
  "command: queue list of 500 queues": besideImport((trial, vhost) =>
    command(trial, `queue list --vhost ${vhost}`, "queue-0"),
  ),
  "command: definitions export of 500 queues": besideImport((trial) => command(trial, "definitions export", "queue-0")),
  "command: queue peek": ofBacklog((trial, queue) => command(trial, `queue peek ${queue}`, "xxx")),
  "command: queue purge": onBacklog((trial, queue) => command(trial, `queue purge ${queue}`)),
  "command: consume": onBacklog((trial, queue, count) =>
    command(trial, `consume ${queue} -n ${count} --allow-loss`, "xxx"),
  ),
  "command: queue move": onBacklog(async (trial, queue, count) => {
    const to = await trial.queue();
    await command(trial, `queue move ${queue} --to ${to}`);
    await expectLength(trial, to, count);
  }),
  "command: backup": async (trial) => {
    const [folder, count] = [temporaryFolder("backup"), trial.scaled(BACKLOG)];
    trial.defer(() => removeFolder(folder));
    await filledQueue(trial, count);
    await trial.once(count, () => command(trial, `backup ${join(folder, "copy")}`));
  },
};
