// Clients that only keep temporary queues, and the laws for deleting those. The bucket's writes are judged as they
// happen.
import type { Entry } from "@amqp/topology";
import type { QueueSpec } from "../../../core/src/ports/virtual-host.ts";
import { Client, Failed } from "./client.ts";
import { type Gateway, type Site, violate } from "./site.ts";
import { sleep, time, until } from "./time.ts";

const DEAD_AFTER_MS = 10_000;
const LEASE_MS = 3_000;
/** failures.md, "How long recovery takes". */
const DELETED_WITHIN_MS = 15_000;

const KINDS = {
  exclusive: { exclusive: true },
  "auto-delete": { autoDelete: true },
  expiring: { policy: { expires: 1_000 } },
} satisfies Record<string, Partial<QueueSpec>>;
type Kind = keyof typeof KINDS;

const isReady = (entry: Entry | undefined) => `${Buffer.from(entry?.value ?? [])}`.includes('"ready"');

export class Resident {
  readonly client: Client;
  readonly #site: Site;
  readonly #number: number;
  readonly #keyPrefix: string;
  /** The keys of the queues that have this client as their consumer. */
  readonly #keys = new Set<string>();
  readonly #since = time.now;

  private constructor(site: Site, gateway: Gateway, vhost: string) {
    this.#site = site;
    this.#number = site.nextNumber();
    this.#keyPrefix = vhost === "/" ? "" : `o.${vhost}.`;
    this.client = new Client(site, gateway, vhost);
    site.nats.watchers.add((entry) => !isReady(entry) && this.#keys.delete(entry.key) && this.#deleted(entry.key));
  }

  /** Declares one queue of each kind, and consumes from it. */
  static async on(site: Site, gateway: Gateway, vhost = "/") {
    const resident = new Resident(site, gateway, vhost);
    await resident.declare().catch((error: unknown) => {
      if (!(error instanceof Failed)) throw error;
    });
    return resident;
  }

  async declare(client = this.client) {
    for (const kind of Object.keys(KINDS) as Kind[]) {
      await client.declare(this.queue(kind), { ...KINDS[kind], durable: false });
      await client.consume(this.queue(kind), 1, () => undefined);
      this.#keys.add(this.#key(kind));
    }
  }

  queue(kind: Kind) {
    return `${kind}${this.#number}`;
  }

  /** The kinds whose queue exists. */
  get remaining() {
    return (Object.keys(KINDS) as Kind[]).filter((kind) => isReady(this.#site.nats.entries.get(this.#key(kind))));
  }

  /** Ends the client after the faults. */
  async leave() {
    await sleep(1);
    if (this.client.isOpen && !this.remaining.includes("exclusive"))
      violate(`${this.client.name} is still connected, although its exclusive queue was deleted`);
    void this.client.lose();
    if (!(await until(() => this.#keys.size === 0, DELETED_WITHIN_MS)))
      violate(`${[...this.#keys]} outlived ${this.client.name}`);
  }

  #key(kind: Kind) {
    return `${this.#keyPrefix}q.${this.queue(kind)}`;
  }

  #deleted(key: string) {
    if (!this.client.isOpen) return;
    const renewals = [...this.client.gateway.link.renewals.filter((at) => at > this.#since - LEASE_MS), time.now];
    const silentMs = Math.max(...renewals.map((at, index) => at - (renewals[index - 1] ?? at)));
    if (silentMs < (this.#site.starting > 0 ? LEASE_MS : DEAD_AFTER_MS))
      violate(`${key} was deleted under ${this.client.name}, whose gateway was silent for only ${silentMs} ms`);
  }
}
