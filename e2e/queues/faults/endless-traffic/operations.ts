// The operations that must be answered beside every background, over both protocols.
import { once } from "node:events";
import { join } from "node:path";
import { AMQPClient } from "@cloudamqp/amqp-client";
import type { ConfirmChannel } from "amqplib";
import { expect } from "vitest";
import { runCommand } from "../../../harness/gateways/command.ts";
import { temporaryFolder } from "../../../harness/owned.ts";
import { connectTo, openReceiver, openSender, send } from "../../../harness/rhea/links.ts";
import { openManagement } from "../../../harness/rhea/management-links.ts";
import { fill, type Site } from "../../../harness/sites/distant.ts";
import { Transactor } from "../../../harness/transactor.ts";

/** A queue that no background uses. */
export const QUIET = "quiet";
const BODY = Buffer.from("quiet");

export type Run = () => Promise<unknown>;

export interface Operation {
  readonly needsProfile?: true;
  /** Its requests that follow one another, at most. A background may complete one window of publishes during each. */
  readonly rounds: number;
  /** It may wait for messages that the background has at its start. Other operations wait for no backlog. */
  readonly awaitsBacklog?: true;
  /** It empties the background's queue, and resolves to the number of removed messages. */
  readonly removes?: true;
  /** It is cheap, and a stall may begin only after some of them, so the table runs it several times. */
  readonly repeats?: true;
  /** The operation that takes at least as long as this one. */
  readonly noSlowerThan?: string;
  /** Connects, and resolves to the operation itself. `busy` is a queue of the background. */
  prepare(site: Site, busy: string): Promise<Run>;
}

type Prepare = Operation["prepare"];
type Request = Awaited<ReturnType<typeof openManagement>>;

let names = 0;
const newName = (): string => `name${++names}`;

function onChannel(run: (channel: ConfirmChannel, busy: string) => Promise<unknown>): Prepare {
  return async (site, busy) => {
    const channel = await site.channel();
    return () => run(channel, busy);
  };
}

function onManagement(toRequest: (busy: string) => Parameters<Request>): Prepare {
  return async (site, busy) => {
    const request = await openManagement(await connectTo(site.gateway.port));
    return async () => {
      const { status, body } = await request(...toRequest(busy));
      expect(status).toBeLessThan(300);
      return Object(body).message_count;
    };
  };
}

/** Runs the operation twice first: a gateway asks the leader until it knows that all gateways have the binding. */
function repeated(prepare: Prepare): Prepare {
  return async (site, busy) => {
    const run = await prepare(site, busy);
    await run();
    await run();
    return run;
  };
}

const bindingOf = (key: string) => ({ source: "amq.direct", destination_queue: QUIET, binding_key: key });

const CONFIRM = { rounds: 2, repeats: true } as const;
const COMMIT = { rounds: 6, repeats: true } as const;
const CHANGE = { rounds: 12 } as const;
const ON_BUSY = { rounds: 20, awaitsBacklog: true } as const;

export const OPERATIONS: Readonly<Record<string, Operation>> = {
  confirm: { ...CONFIRM, prepare: onChannel((channel) => fill(channel, QUIET, 1, BODY)) },
  "confirm over AMQP 1.0": {
    ...CONFIRM,
    async prepare(site) {
      const sender = await openSender(await connectTo(site.gateway.port), `/queues/${QUIET}`);
      return async () => expect(await send(sender, { body: "quiet" })).toBe("accepted");
    },
  },
  commit: {
    ...COMMIT,
    needsProfile: true,
    async prepare(site) {
      const connection = await new AMQPClient(site.gateway.url).connect();
      connection.onerror = () => undefined;
      const channel = await connection.channel();
      await channel.txSelect();
      return async () => {
        for (let count = 0; count < 20; count++) await channel.basicPublish("", QUIET, BODY);
        await channel.txCommit();
      };
    },
  },
  "commit over AMQP 1.0": {
    ...COMMIT,
    async prepare(site) {
      const client = await Transactor.connect(site.gateway.port);
      const link = await client.sender(`/queues/${QUIET}`);
      return async () => {
        const id = await client.declare();
        await client.send(link, "quiet", id);
        expect(await client.discharge(id)).toMatchObject({ type: "accepted" });
      };
    },
  },
  declare: {
    ...CHANGE,
    prepare: onChannel((channel) => channel.assertQueue(newName(), { arguments: { "x-queue-type": "quorum" } })),
  },
  "declare over AMQP 1.0": { ...CHANGE, prepare: onManagement(() => ["PUT", `/queues/${newName()}`, {}]) },
  "new bind": { ...CHANGE, prepare: onChannel((channel) => channel.bindQueue(QUIET, "amq.direct", newName())) },
  "new bind over AMQP 1.0": { ...CHANGE, prepare: onManagement(() => ["POST", "/bindings", bindingOf(newName())]) },
  "repeated bind": {
    ...CONFIRM,
    noSlowerThan: "confirm",
    prepare: repeated(onChannel((channel) => channel.bindQueue(QUIET, "amq.direct", "same"))),
  },
  "repeated bind over AMQP 1.0": {
    ...CONFIRM,
    noSlowerThan: "confirm over AMQP 1.0",
    prepare: repeated(onManagement(() => ["POST", "/bindings", bindingOf("same")])),
  },
  "repeated bind of exchanges": {
    ...CONFIRM,
    needsProfile: true,
    noSlowerThan: "confirm",
    prepare: repeated(onChannel((channel) => channel.bindExchange("amq.fanout", "amq.topic", "same"))),
  },
  // A retry loop's dead letters have this exchange and key.
  unbind: {
    ...ON_BUSY,
    async prepare(site, busy) {
      const [channel, key] = [await site.channel(), `${busy}-wait`];
      await channel.bindQueue(QUIET, "amq.direct", key);
      return () => channel.unbindQueue(QUIET, "amq.direct", key);
    },
  },
  count: { ...ON_BUSY, prepare: onChannel((channel, busy) => channel.checkQueue(busy)) },
  "count over AMQP 1.0": { ...ON_BUSY, prepare: onManagement((busy) => ["GET", `/queues/${busy}`]) },
  get: { ...ON_BUSY, prepare: onChannel((channel, busy) => channel.get(busy, { noAck: true })) },
  // The background's own workers may keep its queue empty, so this publishes until its consumer has had a turn.
  delivery: {
    ...ON_BUSY,
    rounds: 4,
    prepare: onChannel(async (channel, busy) => {
      await channel.prefetch(1);
      const { promise: delivered, resolve } = Promise.withResolvers<true>();
      const { consumerTag } = await channel.consume(busy, () => resolve(true));
      while (!(await Promise.race([delivered, fill(channel, busy, 1, BODY)])));
      await channel.cancel(consumerTag);
      channel.nackAll(true);
    }),
  },
  "drain over AMQP 1.0": {
    ...ON_BUSY,
    async prepare(site, busy) {
      const connection = await connectTo(site.gateway.port);
      const { receiver } = await openReceiver(connection, { source: `/queues/${busy}`, credit_window: 0 });
      return async () => {
        receiver.add_credit(1);
        receiver.drain_credit();
        await Promise.race([once(receiver, "message"), once(receiver, "receiver_drained")]);
      };
    },
  },
  cancel: {
    ...ON_BUSY,
    async prepare(site, busy) {
      const channel = await site.channel();
      await channel.prefetch(1);
      const { consumerTag } = await channel.consume(busy, () => undefined);
      return () => channel.cancel(consumerTag);
    },
  },
  "detach over AMQP 1.0": {
    ...ON_BUSY,
    async prepare(site, busy) {
      const options = { source: `/queues/${busy}`, credit_window: 1, autoaccept: false };
      const { receiver } = await openReceiver(await connectTo(site.gateway.port), options);
      return async () => {
        receiver.close();
        await once(receiver, "receiver_close");
      };
    },
  },
  close: {
    ...ON_BUSY,
    async prepare(site) {
      const [connection, observer] = [await site.connect(), await site.channel()];
      const channel = await connection.createChannel();
      await channel.assertQueue("", { exclusive: true });
      const { queue } = await channel.assertQueue(newName());
      return async () => {
        for (let count = 0; count < 20; count++) channel.sendToQueue(queue, BODY);
        await channel.close();
        await connection.close();
        expect(await observer.checkQueue(queue)).toMatchObject({ messageCount: 20 });
      };
    },
  },
  "close over AMQP 1.0": {
    ...ON_BUSY,
    async prepare(site) {
      const connection = await connectTo(site.gateway.port);
      const sender = await openSender(connection, { target: `/queues/${QUIET}`, snd_settle_mode: 1 });
      return async () => {
        for (let count = 0; count < 20; count++) sender.send({ body: "quiet" });
        connection.close();
        await once(connection, "connection_close");
      };
    },
  },
  purge: {
    ...ON_BUSY,
    removes: true,
    prepare: onChannel(async (channel, busy) => (await channel.purgeQueue(busy)).messageCount),
  },
  "purge over AMQP 1.0": {
    ...ON_BUSY,
    removes: true,
    prepare: onManagement((busy) => ["DELETE", `/queues/${busy}/messages`]),
  },
  delete: {
    ...ON_BUSY,
    removes: true,
    prepare: onChannel(async (channel, busy) => (await channel.deleteQueue(busy)).messageCount),
  },
  "delete over AMQP 1.0": { ...ON_BUSY, removes: true, prepare: onManagement((busy) => ["DELETE", `/queues/${busy}`]) },
  // A backup can take a minute, in which a flood's queues grow far beyond their stated backlog.
  backup: {
    // The announced exception: a backup must reach the stream's end, and fails after a minute without getting closer.
    rounds: Number.POSITIVE_INFINITY,
    async prepare({ natsUrl }) {
      // Loads the program, which is not the broker's work.
      await runCommand(["--version"]);
      return async () => {
        const folder = join(temporaryFolder("amqp-backup"), "backup");
        const { code, err } = await runCommand(["backup", folder], { NATS_URL: natsUrl });
        // A copy that cannot catch up is an answer too, which the manual announces.
        if (code !== 0) expect(err).toContain("grows faster than it can be copied");
      };
    },
  },
  // This one must be the last.
  "orderly stop": {
    rounds: 100,
    awaitsBacklog: true,
    async prepare({ gateway }) {
      return async () => expect(await gateway.kill("SIGTERM")).toEqual({ code: 0, signal: null });
    },
  },
};
