/**
 * The clients of a virtual host on this replica: who they are, what they have carried, and why they were refused.
 *
 * Front ends describe their connections when somebody wants to know; until then nothing is done for it.
 */
import type { Refusal } from "../../refusals.ts";
import { Traffic, type TrafficCounts } from "../../traffic.ts";
import { uniqueId } from "../replicas/replica-lease.ts";
import type { Client } from "../virtual-host.ts";
import type { DescribedConnection, RefusalReport } from "./reports.ts";

/** Refusals that are remembered. */
const REFUSALS_MAX = 50;

let opened = 0;

export class OpenClient implements Client {
  readonly id: string = uniqueId();
  /** Rises from client to client of this process. */
  readonly serial: number = ++opened;
  readonly openedAt: number = Date.now();
  /** Undefined: a program's, which has none. */
  readonly connection: DescribedConnection | undefined;
  readonly #clients: Clients;

  constructor(clients: Clients, connection: DescribedConnection | undefined) {
    this.#clients = clients;
    this.connection = connection;
  }

  refused({ name, code, text }: Refusal): void {
    const { user = "", peer = "" } = this.connection?.describe() ?? {};
    this.#clients.refused({ time: Date.now(), name, code, text, user, peer });
  }
}

/** A client with a connection. */
export type ConnectedClient = OpenClient & { readonly connection: DescribedConnection };

export class Clients {
  readonly #open: Map<string, OpenClient> = new Map<string, OpenClient>();
  /** Of those that have gone. */
  readonly #gone: Traffic = new Traffic();
  /** The newest last. */
  readonly #refusals: RefusalReport[] = [];

  open(connection?: DescribedConnection): OpenClient {
    const client = new OpenClient(this, connection);
    this.#open.set(client.id, client);
    return client;
  }

  /** Again: nothing. */
  close(id: string): void {
    const traffic = this.#open.get(id)?.connection?.traffic;
    this.#open.delete(id);
    if (traffic === undefined) return;
    this.#gone.add(traffic);
    this.#gone.close();
  }

  find(id: string): OpenClient | undefined {
    return this.#open.get(id);
  }

  /** The oldest first. */
  connected(): ConnectedClient[] {
    return [...this.#open.values()].filter((client): client is ConnectedClient => client.connection !== undefined);
  }

  /** Of all clients since the start. */
  traffic(): TrafficCounts {
    const all = new Traffic();
    all.add(this.#gone);
    for (const { connection } of this.connected()) all.add(connection.traffic);
    return all;
  }

  refused(refusal: RefusalReport): void {
    this.#refusals.push(refusal);
    if (this.#refusals.length > REFUSALS_MAX) this.#refusals.shift();
  }

  /** The newest first. */
  get refusals(): readonly RefusalReport[] {
    return this.#refusals.toReversed();
  }
}
