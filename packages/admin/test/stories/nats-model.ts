// The NATS applications of a story. They all read the exchange `events`.
import type { NatsConsumerReport, NatsInspector, OutletReport } from "@amqp/core/ports";

const OUTLET = { name: "audit", exchange: "events", stream: "AMQP", consumer: "outlet+audit" };

export class NatsModel {
  /** `plain` reads the exchange's subject. `lost` is an outlet without its consumer. */
  consumer: "plain" | "outlet" | "lost" | undefined;
  isRead: boolean = true;
  #ready = 0;
  #delivered = 0;
  #copied = 0;

  publish({ asCopies }: { asCopies: boolean }): void {
    this.#copied += Number(asCopies);
    this.#ready += Number(this.consumer === "outlet" || !asCopies);
    if (this.isRead) [this.#delivered, this.#ready] = [this.#delivered + this.#ready, 0];
  }

  toInspector(): Pick<NatsInspector, "readers" | "bypasses" | "bypassed" | "keepers"> {
    const report: NatsConsumerReport = {
      ...{ name: "audit", filters: [], createdAt: 0, outlet: this.consumer === "plain" ? undefined : "audit" },
      ...{ ready: this.#ready, unacked: 0, delivered: this.#delivered, isRead: this.isRead },
    };
    const isLost = this.consumer === "lost";
    const settings = { pattern: undefined, expires: undefined, deliverSubject: undefined };
    const outlets: OutletReport[] =
      this.consumer === "plain" ? [] : [{ ...OUTLET, ...settings, state: isLost ? "missing" : report }];
    return {
      readers: async () =>
        this.consumer === undefined ? { outlets: [], consumers: [] } : { outlets, consumers: isLost ? [] : [report] },
      bypasses: async () => [{ gateway: "gateway", exchange: "events", count: this.#copied, keys: [""] }],
      bypassed: (consumers) => consumers,
      keepers: (consumers) => consumers,
    };
  }
}
