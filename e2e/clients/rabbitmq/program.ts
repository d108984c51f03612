// A random program that combines RabbitMQ's features. Its seed alone decides it, so two brokers run the same one.
//
// Dead letters travel in the background. So that both brokers still agree on every order, only the queue RETRY sends
// them back to the other queues. The rest go through exchanges of their own into GRAVES, whose messages are compared as
// a set.
//
// Left out: delayed exchanges, whose plugin the reference lacks, and what changed after RabbitMQ 4.2 (the priorities of
// quorum queues, and which of their returns count as failures). The programs also avoid the differences that
// docs/reference/differences.md lists.
import type { Options } from "amqplib";
import { type Random, randomOf } from "../../harness/random.ts";
import type { Message, Step } from "./steps.ts";

export const RETRY = "retry";
export const QUEUES: readonly string[] = [RETRY, "q.0", "q:1", "q 2", "q3"];
export const GRAVES: readonly string[] = ["grave0", "grave1"];
export const STREAM = "stream";
const EXCHANGES = ["x.0", "x:1", "x2", "x3"];
const PREDECLARED = ["amq.direct", "amq.topic", "amq.fanout", "amq.headers"];
const DEAD_EXCHANGES = ["dead0", "dead1"];
/** Has one destination, because the brokers hash differently. */
const HASH = "hash";
const KINDS = ["direct", "fanout", "topic", "topic", "headers"];
const HOUR_MS = 3_600_000;

type Table = Record<string, unknown>;

class Generator {
  readonly #random: Random;
  readonly #hasQuorum: boolean;
  /** A quorum queue of RabbitMQ rejects late, and its commits keep their acknowledgements after a rejection. */
  readonly #hasRejections: boolean;
  readonly #hasDeadLetters: boolean;
  readonly #unbinds: Step[] = [];
  #messages = 0;

  constructor(seed: number) {
    this.#random = randomOf(seed, "differential");
    this.#hasQuorum = this.#random.chance(0.4);
    this.#hasRejections = !this.#hasQuorum && this.#random.chance(0.7);
    this.#hasDeadLetters = this.#random.chance(0.8);
  }

  setup(): Step[] {
    const { pick } = this.#random;
    const hashed = pick([{}, { "hash-header": "a" }, { "hash-property": "message_id" }]);
    return [
      ...GRAVES.map((queue): Step => ["call", "assertQueue", queue]),
      ...[...EXCHANGES, ...DEAD_EXCHANGES].map((exchange) => this.#declareExchange(exchange)),
      ["call", "assertExchange", HASH, "x-consistent-hash", { arguments: hashed }],
      ["call", "bindExchange", pick(EXCHANGES), HASH, "1"],
      ...QUEUES.map((queue) => this.#declareQueue(queue)),
      this.#declareStream(),
      ...Array.from({ length: 18 }, () => this.#bind()),
      ...Array.from({ length: 5 }, () => this.#bindGrave()),
    ];
  }

  next(): Step[] {
    const { pick, integer, chance } = this.#random;
    const [queue, exchange] = [pick(QUEUES), pick(EXCHANGES)];
    const outcomes = ["ack", "ack", "requeue", "discard", "discard", "close"] as const;
    const outcome = pick(this.#hasQuorum ? outcomes : ([...outcomes, "nack", "recover"] as const));
    // A quorum queue of RabbitMQ delivers several returned messages in the order of their latest return.
    const prefetch = this.#hasQuorum && outcome !== "ack" && outcome !== "discard" ? 1 : integer(1, 3);
    const options: Options.Consume = { noAck: chance(0.1), exclusive: chance(0.1) };
    const weighted: readonly (readonly [number, () => Step[]])[] = [
      [40, () => [["publish", this.#message()]]],
      [12, () => [["get", queue, outcome]]],
      [5, () => [["consume", queue, prefetch, outcome, options]]],
      [1, () => [["compete", queue, [pick([0, -1]), pick([1, 5])]]]],
      [3, () => [["reply", pick(["key", "CC", "BCC"] as const), this.#message("")]]],
      [3, () => [["transact", [this.#message(), this.#message()], queue, !this.#hasRejections, chance(0.7)]]],
      // RabbitMQ lets a message expire only at the head of its queue.
      [
        3,
        () => [
          ["purge", queue],
          ["publish", { exchange: "", key: queue, body: `${++this.#messages}`, options: { expiration: "0" } }],
        ],
      ],
      [3, () => [["count", queue]]],
      [2, () => [["read", pick(["first", "next", 0, "1h"]), `marker ${++this.#messages}`]]],
      [5, () => [chance(0.7) ? this.#bind() : this.#bindGrave()]],
      [2, () => [pick(this.#unbinds)]],
      [4, () => this.#policy()],
      [1, () => [["http", "DELETE", `${pick(["policies", "operator-policies"])}/VHOST/p${integer(0, 2)}`]]],
      [1, () => [pick([this.#declareQueue(queue), this.#declareExchange(exchange), this.#declareStream()])]],
      [1, () => [["call", "deleteExchange", exchange, { ifUnused: chance(0.5) }], this.#declareExchange(exchange)]],
      [
        1,
        () => [
          pick<Step>([
            ["call", "deleteQueue", queue],
            ["cancel", queue],
          ]),
          this.#declareQueue(queue),
        ],
      ],
      [1, () => [["call", "deleteQueue", STREAM], this.#declareStream(true), this.#declareStream()]],
      [1, () => [["call", "consume", queue, null, { arguments: { "x-stream-offset": "first" } }]]],
      [
        1,
        () => [
          [
            "own",
            exchange,
            this.#key("a", "#"),
            pick([{ exclusive: true }, { autoDelete: true }]),
            this.#message(exchange),
          ],
        ],
      ],
    ];
    return pick(weighted.flatMap(([weight, steps]) => Array<() => Step[]>(weight).fill(steps)))();
  }

  /** Each entry is drawn with that probability. */
  #some(probability: number, table: Record<string, readonly unknown[]>): Table {
    const drawn = Object.entries(table).filter(() => this.#random.chance(probability));
    return Object.fromEntries(drawn.map(([name, values]) => [name, this.#random.pick(values)]));
  }

  #key(...words: string[]): string {
    return Array.from({ length: this.#random.integer(0, 2) }, () => this.#random.pick(words)).join(".");
  }

  #headers(): Table {
    return this.#some(0.4, { a: [1, 2, "1"], b: [1, true], "x-c": [1, 2] });
  }

  #declareExchange(name: string): Step {
    const { pick, chance } = this.#random;
    const isDead = DEAD_EXCHANGES.includes(name);
    const alternate = chance(0.4) && {
      alternateExchange: pick(isDead ? DEAD_EXCHANGES : [...EXCHANGES, "amq.fanout"]),
    };
    const flags = {
      internal: chance(0.1),
      autoDelete: !isDead && chance(0.1),
      arguments: this.#some(0.1, { note: [1] }),
    };
    return ["call", "assertExchange", name, pick(KINDS), { ...flags, ...alternate }];
  }

  /** The keys that are both arguments, with `x-`, and policy keys. */
  #settings(probability: number, mayReject: boolean): Table {
    return this.#some(probability, {
      "max-length": [1, 2, 4],
      "max-length-bytes": [20, 40],
      overflow: mayReject ? ["drop-head", "reject-publish", "reject-publish-dlx"] : ["drop-head"],
      "message-ttl": [HOUR_MS, 2 * HOUR_MS],
      expires: [HOUR_MS],
    });
  }

  #deadLetters(exchanges: readonly string[], keys: readonly string[]): Table {
    if (!this.#hasDeadLetters) return {};
    const key = this.#some(0.4, { "dead-letter-routing-key": keys });
    return { "dead-letter-exchange": this.#random.pick(exchanges), ...key };
  }

  #declareQueue(name: string): Step {
    const { chance } = this.#random;
    const settings =
      name === RETRY
        ? this.#deadLetters(["", ...EXCHANGES], ["a", "a.b", "q3", RETRY])
        : {
            ...this.#settings(0.25, this.#hasRejections),
            ...(chance(0.1) && { "message-ttl": 0 }),
            ...(chance(0.7) && this.#deadLetters(DEAD_EXCHANGES, ["a", "a.b"])),
          };
    const own =
      this.#hasQuorum && name !== RETRY && chance(0.6)
        ? { "queue-type": "quorum", ...this.#some(0.5, { "delivery-limit": [0, 1, 5] }) }
        : this.#some(0.3, {
            "max-priority": [1, 3, 10],
            "single-active-consumer": [true],
            "queue-mode": ["lazy"],
            "ha-policy": ["all"],
          });
    const common = this.#some(0.15, { "consumer-timeout": [HOUR_MS] });
    const args = Object.entries({ ...settings, ...own, ...common }).map(([key, value]) => [`x-${key}`, value]);
    return [
      "call",
      "assertQueue",
      name,
      { durable: "queue-type" in own || chance(0.8), arguments: Object.fromEntries(args) },
    ];
  }

  #declareStream(mayBeInvalid = false): Step {
    const valid = [{}, { "x-max-age": "1h" }, { "x-max-length-bytes": 1e6, "x-stream-max-segment-size-bytes": 1e5 }];
    const args = this.#random.pick([
      ...valid,
      ...(mayBeInvalid ? [{ "x-max-age": "1w" }, { "x-message-ttl": 1 }] : []),
    ]);
    return ["call", "assertQueue", STREAM, { arguments: { "x-queue-type": "stream", ...args } }];
  }

  #policy(): Step[] {
    const { pick, integer, chance } = this.#random;
    const [number, isOperator, target] = [
      integer(0, 2),
      chance(0.2),
      pick(["queues", "classic_queues", "quorum_queues"]),
    ];
    // RabbitMQ drops a queue's excess when a rejecting policy begins to apply.
    // So such a policy has the highest priority, and begins on empty queues.
    const mayReject = this.#hasRejections && !isOperator && number === 2;
    const definition = {
      "max-length": 3,
      ...this.#settings(0.3, mayReject),
      // RabbitMQ passes over a policy with this key for a classic queue.
      ...(target === "quorum_queues" && this.#some(0.5, { "delivery-limit": [1, 2] })),
      ...(!isOperator && chance(0.5) && this.#deadLetters(DEAD_EXCHANGES, ["b"])),
    };
    const alternate = { "alternate-exchange": pick(EXCHANGES) };
    const policy =
      !isOperator && chance(0.3)
        ? { pattern: pick(["^x", "[23]$", "^amq\\.t"]), "apply-to": "exchanges", definition: alternate }
        : { pattern: pick(["^q", "^q.[01]", "^q.?[23]"]), "apply-to": target, definition };
    // RabbitMQ chooses at random among policies of equal priority.
    const path = `${isOperator ? "operator-" : ""}policies/VHOST/p${number}`;
    const purges = mayReject ? QUEUES.map((queue): Step => ["purge", queue]) : [];
    return [...purges, ["http", "PUT", path, { ...policy, priority: number }]];
  }

  #bind(): Step {
    const { pick, chance } = this.#random;
    const source = pick([...EXCHANGES, ...EXCHANGES, ...PREDECLARED]);
    if (chance(0.75)) return this.#binding("Queue", pick([...QUEUES, STREAM]), source, this.#headers());
    return this.#binding("Exchange", pick([...EXCHANGES, HASH]), source, this.#headers());
  }

  #bindGrave(): Step {
    const { pick, chance } = this.#random;
    const headers = { ...this.#headers(), ...this.#some(0.3, { "x-first-death-reason": ["expired", "rejected"] }) };
    if (chance(0.8)) return this.#binding("Queue", pick(GRAVES), pick(DEAD_EXCHANGES), headers);
    return this.#binding("Exchange", pick(DEAD_EXCHANGES), pick(DEAD_EXCHANGES), headers);
  }

  #binding(kind: "Queue" | "Exchange", destination: string, source: string, headers: Table): Step {
    const mode = this.#some(0.8, { "x-match": ["all", "any", "all-with-x", "any-with-x"] });
    const binding = [
      destination,
      source,
      this.#key("a", "b", "*", "#", "#"),
      this.#random.chance(0.5) ? {} : { ...mode, ...headers },
    ];
    this.#unbinds.push(["call", `unbind${kind}`, ...binding]);
    return ["call", `bind${kind}`, ...binding];
  }

  #message(
    exchange = this.#random.pick([...EXCHANGES, ...EXCHANGES, ...PREDECLARED, HASH, "", "", "", "", ""]),
  ): Message {
    const { pick, integer } = this.#random;
    const key = (): string => (exchange === "" ? pick([...QUEUES, STREAM, "none"]) : this.#key("a", "b"));
    const body = `${++this.#messages}`.padEnd(integer(3, 20), ".");
    const options = {
      ...this.#some(0.5, {
        mandatory: [true],
        persistent: [true],
        ...(!this.#hasQuorum && { priority: [0, 1, 2, 5] }),
      }),
      ...this.#some(0.2, {
        CC: [[key()], [key(), key()]],
        BCC: [[key()]],
        expiration: [`${HOUR_MS}`],
        messageId: ["id"],
      }),
    };
    return { exchange, key: key(), body, options: { ...options, headers: this.#headers() } };
  }
}

export function programOf(seed: number, length: number): Step[] {
  const generator = new Generator(seed);
  const steps = generator.setup();
  while (steps.length < length) steps.push(...generator.next());
  return steps;
}
