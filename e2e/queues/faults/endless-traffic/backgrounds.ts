// Traffic that never ends. Each background runs on several queues, so it goes on when an operation purges or deletes
// one of them.
import type { Channel, ConsumeMessage, Options } from "amqplib";
import { expect } from "vitest";
import { declareDelayed } from "../../../harness/delays.ts";
import { Http, managementUrl } from "../../../harness/gateways/http.ts";
import { fill, type Site } from "../../../harness/sites/distant.ts";
import { Transactor } from "../../../harness/transactor.ts";

export const QUEUES = ["jobs0", "jobs1", "jobs2", "jobs3", "jobs4"] as const;
export const PREFETCH = 250;
const FLOOD_OUTSTANDING = 1_000;
const EXPIRING = { messageTtl: 500 };
const JOB = Buffer.alloc(1_024);

export interface Background {
  readonly needsProfile?: true;
  /** The most messages of each queue that an operation may have to wait for. */
  readonly backlog: number;
  /** Expired messages pile up, so all that were published before an operation may be its backlog. */
  readonly fallsBehind?: boolean;
  /** The publishes of each queue that await their confirms. They wait for the disk outside the gateway's window. */
  readonly outstanding?: number;
  /** The backlog is ready in the queue, and waits for slow workers. A purge or deletion must not deliver it first. */
  readonly hasStandingBacklog?: true;
  /**
   * Declares and fills one queue. Resolves to the function that starts its traffic, which calls `completed` for each
   * message.
   */
  prepare(site: Site, queue: string, completed: () => void): Promise<() => Promise<unknown>>;
}

/** Sends nothing more when the gateway has stopped. */
function unlessClosed(send: () => void): void {
  try {
    send();
  } catch (error) {
    if (!(error instanceof Error) || error.name !== "IllegalOperationError") throw error;
  }
}

async function work(site: Site, queue: string, prefetch: number, handle: (job: ConsumeMessage, on: Channel) => void) {
  const channel = await (await site.connect()).createChannel();
  await channel.prefetch(prefetch);
  await channel.consume(queue, (job) => job && unlessClosed(() => handle(job, channel)));
}

const retryLoop: Background = {
  backlog: 4_000,
  async prepare(site, queue, completed) {
    const channel = await site.channel();
    const wait = `${queue}-wait`;
    await channel.assertQueue(queue, { deadLetterExchange: "amq.direct", deadLetterRoutingKey: wait });
    await channel.assertQueue(wait, { deadLetterExchange: "", deadLetterRoutingKey: queue, messageTtl: 1_000 });
    await channel.bindQueue(wait, "amq.direct", wait);
    await fill(channel, queue, this.backlog, JOB);
    return () =>
      work(site, queue, PREFETCH, (job, worker) => {
        worker.reject(job, false);
        completed();
      });
  },
};

const deadLettersIntoStream: Background = {
  needsProfile: true,
  backlog: 4_000,
  async prepare(site, queue, completed) {
    const channel = await site.channel();
    const body = Buffer.alloc(4_096);
    await channel.assertQueue("log", { arguments: { "x-queue-type": "stream", "x-max-length-bytes": 20_000_000 } });
    await channel.assertQueue(queue, { deadLetterExchange: "", deadLetterRoutingKey: "log" });
    await fill(channel, queue, this.backlog, body);
    return () =>
      work(site, queue, PREFETCH, (job, worker) => {
        worker.reject(job, false);
        channel.sendToQueue(queue, body, { persistent: true });
        completed();
      });
  },
};

const workersThatKeepUp: Background = {
  backlog: 4_000,
  hasStandingBacklog: true,
  async prepare(site, queue, completed) {
    const channel = await site.channel();
    const body = Buffer.from("job");
    await channel.assertQueue(queue, { deadLetterExchange: "amq.direct", arguments: { "x-queue-type": "quorum" } });
    await fill(channel, queue, this.backlog, body);
    return () =>
      work(site, queue, 10, (job, worker) => {
        worker.ack(job);
        channel.sendToQueue(queue, body);
        completed();
      });
  },
};

/** Most messages of a flood expire, so that it does not fill the disk. */
function flood({ isExpiring }: { readonly isExpiring: boolean }): Background {
  const target = (queue: string, sent: number) => (isExpiring || sent % 10 === 0 ? queue : `${queue}-expiring`);
  return {
    fallsBehind: isExpiring,
    backlog: 4_000,
    outstanding: FLOOD_OUTSTANDING,
    async prepare(site, queue, completed) {
      const channel = await site.channel();
      await channel.assertQueue(queue, isExpiring ? EXPIRING : {});
      await channel.assertQueue(`${queue}-expiring`, EXPIRING);
      let sent = 0;
      // The operations wait for the disk. Transient messages do not, so their number would measure the disk's speed.
      const publish = (): void =>
        unlessClosed(() =>
          channel.sendToQueue(target(queue, sent++), JOB, { persistent: true }, (error) => {
            completed();
            if (!error) publish();
          }),
        );
      return async () => {
        for (let outstanding = 0; outstanding < FLOOD_OUTSTANDING; outstanding++) publish();
      };
    },
  };
}

/** Nearly all messages of this flood become dead letters, which expire in their turn. */
function sheddingFlood(declared: Options.AssertQueue, published: Options.Publish = {}): Background {
  return {
    ...(declared.maxLength !== undefined && { needsProfile: true }),
    // The messages of one lifetime, which are published before the first of them expires.
    backlog: 10_000,
    outstanding: FLOOD_OUTSTANDING,
    async prepare(site, queue, completed) {
      const channel = await site.channel();
      await channel.assertQueue("dead", EXPIRING);
      await channel.assertQueue(queue, { deadLetterExchange: "", deadLetterRoutingKey: "dead", ...declared });
      const publish = (): void =>
        unlessClosed(() =>
          channel.sendToQueue(queue, JOB, { persistent: true, ...published }, (error) => {
            completed();
            if (!error) publish();
          }),
        );
      return async () => {
        for (let outstanding = 0; outstanding < FLOOD_OUTSTANDING; outstanding++) publish();
      };
    },
  };
}

/** Jobs are scheduled through a delay queue, for a queue that is full although its worker never stops. */
const fullTarget: Background = {
  needsProfile: true,
  backlog: 2_000,
  async prepare(site, queue, completed) {
    const channel = await site.channel();
    const target = `${queue}-target`;
    await channel.assertQueue(target, { maxLength: 100, overflow: "reject-publish" });
    await channel.bindQueue(target, "amq.direct", `${queue}-wait`);
    await channel.assertQueue(queue, {
      ...EXPIRING,
      deadLetterExchange: "amq.direct",
      deadLetterRoutingKey: `${queue}-wait`,
    });
    await fill(channel, queue, this.backlog, JOB);
    return () =>
      work(site, target, 10, (job, worker) => {
        worker.ack(job);
        for (const _ of [1, 2]) channel.sendToQueue(queue, JOB);
        completed();
      });
  },
};

const dueMessages: Background = {
  needsProfile: true,
  backlog: 2_000,
  async prepare(site, queue, completed) {
    const channel = await site.channel();
    await declareDelayed(channel, "later");
    await channel.assertQueue(queue);
    await channel.bindQueue(queue, "later", queue);
    await fill(channel, queue, this.backlog, JOB);
    return () =>
      work(site, queue, PREFETCH, (job, worker) => {
        worker.ack(job);
        channel.publish("later", queue, JOB, { headers: { "x-delay": 200 } });
        completed();
      });
  },
};

const shovel: Background = {
  needsProfile: true,
  backlog: 2_000,
  async prepare(site, queue, completed) {
    const channel = await site.channel();
    const target = `${queue}-moved`;
    for (const name of [queue, target]) await channel.assertQueue(name);
    await fill(channel, queue, this.backlog, JOB);
    return async () => {
      const value = { "src-uri": "amqp://", "src-queue": queue, "dest-uri": "amqp://", "dest-queue": target };
      const http = new Http(managementUrl(site.gateway));
      expect((await http.ask("PUT", `parameters/shovel/%2F/${queue}`, { value })).status).toBe(201);
      await work(site, target, PREFETCH, (job, worker) => {
        worker.ack(job);
        channel.sendToQueue(queue, JOB);
        completed();
      });
    };
  },
};

const transactions: Background = {
  backlog: 100,
  async prepare(site, queue, completed) {
    await (await site.channel()).assertQueue(queue);
    const client = await Transactor.connect(site.gateway.port);
    const link = await client.sender(`/queues/${queue}`);
    const commitForEver = async (): Promise<never> => {
      for (;;) {
        const id = await client.declare();
        await Promise.all(Array.from({ length: this.backlog }, () => client.send(link, "job", id)));
        const { type } = await client.discharge(id);
        if (type !== "accepted") throw new Error(type);
      }
    };
    return async () => {
      // The loop ends with its queue or its gateway.
      commitForEver().catch(() => undefined);
      await work(site, queue, PREFETCH, (job, worker) => {
        worker.ack(job);
        completed();
      });
    };
  },
};

export const BACKGROUNDS = {
  "a retry loop": retryLoop,
  "dead letters into a stream queue": deadLettersIntoStream,
  "workers that keep up": workersThatKeepUp,
  "a flood": flood({ isExpiring: false }),
  "a flood of expiring messages": flood({ isExpiring: true }),
  "a flood over a length limit": sheddingFlood({ maxLength: 1_000 }),
  "a flood beyond its queue's time to live": sheddingFlood({ messageTtl: 1_000 }),
  "a flood beyond its own time to live": sheddingFlood({}, { expiration: 1_000 }),
  "a full target with a steady worker": fullTarget,
  "due messages": dueMessages,
  "a shovel": shovel,
  transactions,
} as const satisfies Record<string, Background>;
