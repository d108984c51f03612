// The clients through which operations reach a gateway, and the errors that tell a sure failure from an open outcome.
import { execFile } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { ServiceBusClient } from "@azure/service-bus";
import { type ConfirmChannel, connect } from "amqplib";
import rhea from "rhea";
import { BIN, DISPOSABLE_NATS, type Gateway } from "../../harness/gateways/gateway.ts";
import { Http } from "../../harness/gateways/http.ts";
import { connectionString, putToken, tokenFor } from "../../harness/servicebus/entity-file.ts";
import { Transactor } from "../../harness/transactor.ts";
import type { Site } from "./site.ts";

/** The broker has told the client that the operation had no effect. Any other error leaves the outcome open. */
export class SureFailure extends Error {}

/** The client has seen what no fault may cause. */
export class Violation extends Error {}

/** The libraries never finish closing a connection whose socket has broken meanwhile. */
const closed = (client: { close(): Promise<void> }) =>
  Promise.race([client.close().catch(() => undefined), sleep(2_000)]);

/** Another way to a gateway, for clients that are going to lose their connections. */
export interface Detour {
  readonly port: number;
  readonly managementPort: number;
  /** For HTTP on the AMQP port. */
  readonly serviceBusPort: number;
  /** A client is about to send its request, and waits for this. */
  connected(): Promise<void>;
}

/** The clients of one gateway. Each call has a connection of its own. `name` is unique to one run of an operation. */
export class Clients {
  readonly name: string;
  /** Longer than any wait of a test, unless the lock has to expire because its gateway dies. */
  sessionLock: string = "PT5M";
  messageLock: string = "PT1M";
  readonly #site: Site;
  readonly #slot: number;
  readonly #detour: Detour | undefined;

  constructor(site: Site, slot: number, name: string, detour?: Detour) {
    this.#detour = detour;
    this.#site = site;
    this.#slot = slot;
    this.name = name;
  }

  get #gateway(): Gateway {
    return this.#site.gateways[this.#slot] as Gateway;
  }

  async channel<T>(work: (channel: ConfirmChannel) => Promise<T>): Promise<T> {
    const connection = (
      await connect(`amqp://guest:guest@127.0.0.1:${(this.#detour ?? this.#gateway).port}`, { noDelay: true })
    ).on("error", () => undefined);
    try {
      const channel = (await connection.createConfirmChannel()).on("error", () => undefined);
      await this.#detour?.connected();
      return await work(channel);
    } catch (error) {
      const { code = 0, message } = error as Error & { code?: number };
      throw code >= 400 && code < 500 ? new SureFailure(message) : error;
    } finally {
      await closed(connection);
    }
  }

  /** A request to the management node of AMQP 1.0. */
  async manage(subject: string, to: string): Promise<void> {
    const { port } = this.#detour ?? this.#gateway;
    const connection = rhea
      .create_container()
      .connect({ host: "127.0.0.1", port, username: "guest", password: "guest", reconnect: false });
    const lost = new Promise<never>((_, reject) => {
      for (const event of ["disconnected", "connection_error"]) connection.on(event, () => reject(new Error(event)));
    });
    const link = { name: "management", source: "/management", target: "/management", properties: { paired: true } };
    const sender = connection.open_sender({ ...link, snd_settle_mode: 1 });
    // rhea finds a link by its name, so each of the pair needs its own session.
    const session = connection.create_session();
    session.begin();
    const receiver = session.open_receiver({ ...link, snd_settle_mode: 1 });
    try {
      await Promise.race([lost, Promise.all([once(sender, "sendable"), once(receiver, "receiver_open")])]);
      await this.#detour?.connected();
      sender.send({ subject, to, reply_to: "$me", message_id: "1", body: null });
      const [{ message }] = await Promise.race([lost, once(receiver, "message")]);
      if (Number(message.subject) >= 400) throw new (Number(message.subject) < 500 ? SureFailure : Error)(message.body);
    } finally {
      connection.close();
    }
  }

  /** Rejects unless the transaction is committed. */
  async transaction(isServiceBus: boolean, work: (client: Transactor, id: Uint8Array) => Promise<unknown>) {
    const { port } = this.#detour ?? this.#gateway;
    const client = await Transactor.connect(port, isServiceBus ? putToken(port) : undefined);
    try {
      const id = await client.declare();
      await this.#detour?.connected();
      await work(client, id);
      const outcome = await client.discharge(id);
      if (outcome.type === "accepted") return;
      const text = JSON.stringify(outcome);
      throw text.includes("amqp:transaction:rollback") ? new SureFailure(text) : new Error(text);
    } finally {
      client.destroy();
    }
  }

  /** An SDK attaches its links with their first use, so its operations say when they are ready. */
  async connected(): Promise<void> {
    await this.#detour?.connected();
  }

  /** A request to Service Bus's own HTTP API, in the namespace of this run. */
  async namespace(method: string, path: string, body?: string): Promise<void> {
    await this.connected();
    const port = this.#detour?.serviceBusPort ?? this.#gateway.port;
    const headers = { Authorization: tokenFor(port, undefined, this.name).token };
    const response = await fetch(`http://127.0.0.1:${port}/${path}`, { method, headers, body: body ?? null });
    const text = `${response.status} ${await response.text()}`;
    if (!response.ok) throw new (response.status < 500 ? SureFailure : Error)(text);
  }

  async sdk<T>(work: (client: ServiceBusClient) => Promise<T>): Promise<T> {
    const retryOptions = { maxRetries: 0, timeoutInMs: 20_000 };
    const client = new ServiceBusClient(connectionString((this.#detour ?? this.#gateway).port), { retryOptions });
    try {
      return await work(client);
    } catch (error) {
      const { code = "", message } = error as Error & { code?: string };
      const isSure = /^(MessageLockLost|SessionLockLost|MessageNotFound|MessagingEntity\w+|QuotaExceeded)$/.test(code);
      throw isSure ? new SureFailure(`${code}: ${message}`) : error;
    } finally {
      await closed(client);
    }
  }

  async http(method: string, path: string, body?: unknown): Promise<void> {
    await this.#detour?.connected();
    const http = this.#detour
      ? new Http(`http://127.0.0.1:${this.#detour.managementPort}`)
      : this.#site.http(this.#gateway);
    const { status, body: answer } = await http.ask(method, path, body);
    if (status >= 400) throw new (status < 500 ? SureFailure : Error)(`${status} ${JSON.stringify(answer)}`);
  }

  /** Undefined if there is no such thing. */
  async get(path: string) {
    const { status, body } = await this.#site.http(this.#gateway).ask("GET", path);
    if (status !== 200 && status !== 404) throw new Error(`${path}: ${status} ${JSON.stringify(body)}`);
    return status === 200 ? body : undefined;
  }

  /** The payloads of a queue or entity. */
  async texts(path: string): Promise<string> {
    const messages: { payload: string }[] | undefined = await this.get(`${path}/peek?count=20`);
    return messages?.map(({ payload }) => payload.replaceAll('"', "")).join(" ") ?? "missing";
  }

  /** The settings of the stream of the stream queue. */
  async stream() {
    const answer = await this.#site.nats.request("$JS.API.STREAM.LIST", `{"subject":"amqp-q._.${this.name}.*"}`);
    return JSON.parse(answer.string()).streams[0]?.config;
  }

  command(...args: string[]): Promise<void> {
    const env = { ...process.env, ...DISPOSABLE_NATS, ...this.#site.env(this.#slot) };
    return new Promise((resolve, reject) =>
      execFile(process.execPath, [BIN, ...args], { env }, (error) => (error ? reject(error) : resolve())),
    );
  }
}
