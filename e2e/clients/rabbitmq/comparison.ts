// Runs a program on RabbitMQ and on our gateways in turn, each time in a new virtual host, and shrinks one that finds a
// difference.
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { connect } from "amqplib";
import { Http } from "../../harness/gateways/http.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { GRAVES, QUEUES, RETRY, STREAM } from "./program.ts";
import type { Broker } from "./rights.ts";
import { Client, type Step } from "./steps.ts";

export interface Difference {
  /** The program up to the step that found it. */
  readonly steps: readonly Step[];
  readonly subject: string;
  readonly rabbitmq: unknown;
  readonly ours: unknown;
}

/** The fields that are compared in each list of the HTTP API. */
const LISTS: Readonly<Record<string, string>> = {
  exchanges: "name type durable auto_delete internal arguments policy",
  bindings: "source destination destination_type routing_key arguments",
  policies: "name pattern apply-to priority definition",
  queues: "name type durable auto_delete exclusive arguments policy operator_policy effective_policy_definition",
};
const ALL_RIGHTS = { configure: ".*", write: ".*", read: ".*" };
/** While a program is shrunk, each wait for a lasting difference has to be short. */
const [COUNT_LAG_MS, LIST_LAG_MS] = [500, 7_000];
let runs = 0;

/** `brokers` are RabbitMQ, then the gateways. With `sought`, other subjects may differ. */
export async function compare(
  brokers: readonly Broker[],
  steps: readonly Step[],
  sought?: string,
): Promise<Difference | undefined> {
  const vhost = `run.${process.pid}.${++runs}`;
  const apis = brokers.map(({ management }) => new Http(management));
  const put = (api: Http, path: string, body: object) =>
    api.ask("PUT", path, body, { "content-type": "application/json" });
  for (const api of apis.slice(0, 2)) {
    await put(api, `vhosts/${vhost}`, {});
    await put(api, `permissions/${vhost}/guest`, ALL_RIGHTS);
  }
  const connections = await Promise.all(
    brokers.map(({ port }) => connect(`amqp://127.0.0.1:${port}/${vhost}`, { noDelay: true })),
  );
  try {
    const clients = connections.map(
      (each, at) =>
        new Client(
          each.on("error", () => undefined),
          apis[at] as Http,
          vhost,
        ),
    );
    return await new Run(clients, apis, vhost, sought).firstDifference(steps);
  } finally {
    await Promise.allSettled(connections.map((each) => each.close()));
    await Promise.all(apis.slice(0, 2).map((api) => api.ask("DELETE", `vhosts/${vhost}`)));
  }
}

class Run {
  readonly #clients: readonly Client[];
  readonly #apis: readonly Http[];
  readonly #vhost: string;
  readonly #sought: string | undefined;
  readonly #done: Step[] = [];

  constructor(clients: readonly Client[], apis: readonly Http[], vhost: string, sought: string | undefined) {
    this.#clients = clients;
    this.#apis = apis;
    this.#vhost = vhost;
    this.#sought = sought;
  }

  async firstDifference(steps: readonly Step[]): Promise<Difference | undefined> {
    for (const step of steps) {
      this.#done.push(step);
      // The count waits for the dead letters that return to the other queues.
      const found = (await this.#step(step)) ?? (await this.#step(["count", RETRY]));
      if (found !== undefined) return found;
    }
    const checks = [
      ...QUEUES.map((queue) => () => this.#step(["count", queue])),
      ...GRAVES.map((queue) => async () => {
        // If the counts never agree, the messages tell more.
        await this.#step(["count", queue]);
        return await this.#agree(`the messages of ${queue}`, (at) => this.#unordered(at, queue));
      }),
      ...Object.keys(LISTS).map((list) => () => this.#agree(`GET ${list}`, (at) => this.#list(at, list), true)),
      () => this.#agree("GET queues: messages_ready", (at) => this.#readyCounts(at), true),
      ...QUEUES.map((queue) => () => this.#step(["drain", queue])),
      () => this.#step(["read", "first", "end"]),
    ];
    for (const check of checks) {
      const found = await check();
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #step(step: Step): Promise<Difference | undefined> {
    return this.#agree(JSON.stringify(step), (at) => (this.#clients[at] as Client).run(step), step[0] === "count");
  }

  /** Asks RabbitMQ and the gateway whose turn it is. A question that `mayRepeat` is asked until the answers agree. */
  async #agree(
    subject: string,
    ask: (broker: number) => Promise<unknown>,
    mayRepeat = false,
  ): Promise<Difference | undefined> {
    const gateway = 1 + (this.#done.length % (this.#clients.length - 1));
    if (subject.startsWith("GET") && (this.#sought ?? subject) !== subject) return undefined;
    const timeoutMs =
      this.#sought === undefined ? PATIENCE / 4 : subject.startsWith("GET") ? LIST_LAG_MS : COUNT_LAG_MS;
    for (const end = performance.now() + timeoutMs; ; await sleep(50)) {
      const [rabbitmq, ours] = await Promise.all([ask(0), ask(gateway)]);
      if (isDeepStrictEqual(ours, rabbitmq)) return undefined;
      const isOver = !mayRepeat || performance.now() > end;
      if (isOver && (this.#sought ?? subject) !== subject) return undefined;
      if (isOver) return { steps: this.#done, subject, rabbitmq, ours };
    }
  }

  async #list(broker: number, list: string, fields = LISTS[list] ?? ""): Promise<string[]> {
    const items: Record<string, unknown>[] = await this.#apis[broker]?.get(`${list}/${this.#vhost}`);
    // The gateway has no firehose.
    const compared = items.filter(({ name }) => name !== "amq.rabbitmq.trace");
    // RabbitMQ leaves this field out until it has statistics.
    const whole = compared.map((item): Record<string, unknown> => ({ effective_policy_definition: {}, ...item }));
    return whole.map((item) => sorted(fields.split(" ").map((field) => item[field] ?? null))).sort();
  }

  /** RabbitMQ's own list lags by seconds, so its counts are taken over AMQP. It also counts a stream queue late. */
  async #readyCounts(broker: number): Promise<string[]> {
    const listed: { name: string; messages_ready: number }[] = await this.#apis[broker]?.get(`queues/${this.#vhost}`);
    // The manual says that a list can count too many after a binding was removed.
    const hasUnbound = this.#done.some(([, method]) => method === "unbindQueue" || method === "deleteExchange");
    const rows: string[] = [];
    for (const { name, messages_ready: ready } of listed.filter(({ name }) => name !== STREAM)) {
      const { messageCount } = (await (this.#clients[broker] as Client).run(["count", name])) as {
        messageCount: number;
      };
      rows.push(sorted([name, broker === 0 || (hasUnbound && ready > messageCount) ? messageCount : ready]));
    }
    return rows.sort();
  }

  async #unordered(broker: number, queue: string): Promise<unknown> {
    const messages = await this.#clients[broker]?.run(["drain", queue]);
    return Array.isArray(messages) ? messages.map(sorted).sort() : messages;
  }
}

/** JSON with sorted keys. */
function sorted(value: unknown): string {
  const isTable = (each: unknown): each is object => typeof each === "object" && each !== null && !Array.isArray(each);
  return JSON.stringify(value, (_, each) => (isTable(each) ? Object.fromEntries(Object.entries(each).sort()) : each));
}

/** Removes ever smaller runs of steps while a difference remains, until none can go or the time is up. */
export async function shrink(brokers: readonly Broker[], found: Difference, timeoutMs: number): Promise<Difference> {
  const end = performance.now() + timeoutMs;
  let smallest = found;
  for (let size = found.steps.length; size > 1;) {
    size = Math.ceil(Math.min(size, smallest.steps.length) / 2);
    for (let at = 0; at < smallest.steps.length && performance.now() < end;) {
      const smaller = await compare(brokers, smallest.steps.toSpliced(at, size), found.subject);
      if (smaller === undefined) at += size;
      else smallest = smaller;
    }
  }
  return smallest;
}
