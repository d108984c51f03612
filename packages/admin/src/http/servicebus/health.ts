/**
 * `GET /health`, as Microsoft's emulator answers it: Testcontainers and other tools wait for it. The check stores a
 * probe message.
 */
import type { ServerResponse } from "node:http";
import type { ManagedBroker } from "@amqp/broker/managed";
import type { ServiceBusAdministration } from "@amqp/servicebus";

/** Checks within this time share one result, because anybody may request them at any rate. */
const RESULT_CACHE_MS = 500;

export class Health {
  readonly #broker: Pick<ManagedBroker, "problems">;
  readonly #entities: Pick<ServiceBusAdministration, "probe">;
  #checked: { readonly at: number; readonly problem: Promise<string | undefined> } | undefined;

  constructor(broker: Pick<ManagedBroker, "problems">, entities: Pick<ServiceBusAdministration, "probe">) {
    this.#broker = broker;
    this.#entities = entities;
  }

  async answer(response: ServerResponse): Promise<void> {
    const now = performance.now();
    if (this.#checked === undefined || now - this.#checked.at > RESULT_CACHE_MS)
      this.#checked = { at: now, problem: this.#check() };
    const problem = await this.#checked.problem;
    response.writeHead(problem === undefined ? 200 : 503, { "Content-Type": "application/json" });
    const [status, message] = problem === undefined ? ["healthy", "Service is healthy."] : ["unhealthy", problem];
    response.end(JSON.stringify({ status, message }));
  }

  async #check(): Promise<string | undefined> {
    const stored = this.#entities.probe().then(
      () => undefined,
      (error: unknown) => `no message can be stored: ${error instanceof Error ? error.message : error}`,
    );
    return [...(await this.#broker.problems()), await stored].find((problem) => problem !== undefined);
  }
}
