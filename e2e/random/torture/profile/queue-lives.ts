// Plays the workload of the law of conservation through amqplib.
import { setTimeout as sleep } from "node:timers/promises";
import { type ConfirmChannel, connect } from "amqplib";
import { Http, managementUrl } from "../../../harness/gateways/http.ts";
import { checkConservation, type QueueLife } from "../../../harness/laws/conservation.ts";
import { type Fault, now } from "../../../harness/laws/history.ts";
import { ENDINGS, playQueueLife, type Session, type Stage } from "../../../harness/laws/queue-life.ts";
import { PATIENCE, until } from "../../../harness/patience.ts";
import type { Random } from "../../../harness/random.ts";
import type { Processes } from "../faults/processes.ts";

function toSession(gateway: number, channel: ConfirmChannel, http: Http): Session {
  const isFound = async (method: string, path: string, content?: object): Promise<boolean> => {
    const { status } = await http.ask(method, path, content);
    if (status >= 300 && status !== 404) throw new Error(`${method} ${path}: ${status}`);
    return status !== 404;
  };
  return {
    gateway,
    declare: (queue, { exclusive = false, autoDelete = false, ...settings }) =>
      channel.assertQueue(queue, {
        exclusive,
        autoDelete,
        arguments: {
          "x-queue-type": settings.type,
          "x-dead-letter-exchange": settings.deadLetterKey && "",
          "x-dead-letter-routing-key": settings.deadLetterKey,
          "x-message-ttl": settings.ttl,
          "x-expires": settings.expires,
          "x-max-length": settings.maxLength,
          "x-delivery-limit": settings.deliveryLimit,
          "x-overflow": settings.overflow,
          "x-dead-letter-strategy": settings.keepsDeadLetters && "at-least-once",
        },
      }),
    publish: (queue, messageId, bytes, expiration) =>
      new Promise((resolve) => {
        const options = { messageId, persistent: true, ...(expiration !== undefined && { expiration }) };
        channel.sendToQueue(queue, Buffer.alloc(bytes), options, (error) => resolve(error === null));
      }),
    consume: async (queue, prefetch, received) => {
      await channel.prefetch(prefetch);
      const { consumerTag } = await channel.consume(queue, (message) => {
        if (message === null) return;
        received({
          id: message.properties.messageId,
          deathReason: message.properties.headers?.["x-first-death-reason"],
          settle: (outcome) => {
            try {
              if (outcome === "ack") channel.ack(message);
              else channel.reject(message, outcome === "requeue");
            } catch {
              // The channel is closing, which the next operation reports.
            }
          },
        });
      });
      return () => channel.cancel(consumerTag);
    },
    count: async (queue) => (await channel.checkQueue(queue)).messageCount,
    purge: (queue) => channel.purgeQueue(queue),
    delete: (queue, conditions) => channel.deleteQueue(queue, conditions),
    setPolicy: (queue, definition) =>
      definition === undefined
        ? isFound("DELETE", `policies/%2F/${queue}`)
        : isFound("PUT", `policies/%2F/${queue}`, { pattern: `^${queue}$`, definition }),
    exists: (queue) => isFound("GET", `queues/%2F/${queue}`),
  };
}

export class QueueLives {
  readonly lives: QueueLife[] = [];
  readonly #failures: string[] = [];
  readonly #stage: Stage;

  constructor(processes: Processes, faults: readonly Fault[], random: Random) {
    const hasWarned = ({ name }: QueueLife): boolean =>
      processes.logs().some(({ text }) => text.includes(`"${name}"`) && text.includes("dead letters are lost"));
    const run = async (work: (session: Session) => Promise<unknown>): Promise<void> => {
      const gateway = await until(() => processes.running.length > 0 && random.pick(processes.running));
      const number = processes.numberOf(gateway);
      const connection = (await connect(gateway.url, { noDelay: true })).on("error", () => undefined);
      const closed = new Promise((resolve) => connection.once("close", resolve));
      try {
        const channel = (await connection.createConfirmChannel()).on("error", () => undefined);
        await work(toSession(number, channel, new Http(managementUrl(gateway))));
        // amqplib lets a connection's close overtake the settlements of its channels, and never answers an interrupted
        // close.
        await Promise.race([channel.close(), closed]);
      } finally {
        void connection.close().catch(() => undefined);
      }
      if ((await closed) !== undefined) throw new Error("the connection was lost");
    };
    this.#stage = {
      random,
      hasProfile: true,
      sizes: [1, 10, 100, 2_500],
      patienceMs: PATIENCE,
      now,
      sleep,
      calmSince: () => Math.max(0, ...faults.map(({ until }) => until)),
      check: (life) => checkConservation({ ...life, hasWarned: hasWarned(life) }, faults),
      attempt: (work) =>
        run(work).then(
          () => true,
          () => false,
        ),
    };
  }

  /** To be read after the run, when all faults are known. */
  get violations(): string[] {
    return [...this.#failures, ...this.lives.flatMap((life) => this.#stage.check(life).slice(0, 3))];
  }

  /** Plays the endings in turn, from a drawn one on. */
  async play(isOver: () => boolean): Promise<void> {
    for (let number = this.#stage.random.integer(1, ENDINGS.length); !isOver(); number++) {
      try {
        const life = await playQueueLife(this.#stage, `life-${number}`, ENDINGS[number % ENDINGS.length]);
        if (life === undefined) await sleep(100);
        else this.lives.push(life);
      } catch (error) {
        this.#failures.push(String(error));
      }
    }
  }
}
