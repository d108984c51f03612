// A client of AMQP 1.0 for the torture: one connection with one link, on the engine's client role.

import { connect, type Socket } from "node:net";
import { type AttachFields, Engine, type Event, type Receiver, type Sender } from "@amqp/engine10";
import { until } from "../../../harness/patience.ts";
import type { World } from "../world.ts";
import type { Login } from "./peer.ts";

/** How long a gateway may take to open a link: a stopped one's port still accepts. */
const OPENING = 15_000;
/** What a correct broker may refuse a link or connection with here: the queue is gone, or the gateway stops. */
export const ALLOWED: readonly string[] = [
  "amqp:not-found",
  "amqp:resource-deleted",
  "amqp:connection:forced",
  "amqp:internal-error",
];

export class Client10 {
  readonly gateway: number;
  /** Undefined until it is attached. */
  link: Sender | Receiver | undefined;
  /** Resolves when the link is no more: true where the broker had the last word. */
  readonly ended: Promise<boolean>;
  isOpen: boolean = true;
  readonly #socket: Socket;
  readonly #engine: Engine;
  readonly #world: World;
  readonly #handle: (event: Event) => void;
  #isDrained: boolean = false;
  #end: (inOrder: boolean) => void = () => undefined;

  private constructor(world: World, gateway: number, port: number, login: Login, handle: (event: Event) => void) {
    this.gateway = gateway;
    this.#world = world;
    this.#handle = handle;
    this.ended = new Promise((resolve) => {
      this.#end = resolve;
    });
    const { user, password, virtualHost } = login;
    const client = { mechanism: "PLAIN", response: Buffer.from(`\0${user}\0${password}`) };
    this.#engine = new Engine({ containerId: "torture", client, wake: () => setImmediate(() => this.#turn()) });
    this.#socket = connect(port, "127.0.0.1");
    this.#socket.on("error", () => undefined);
    this.#socket.on("close", () => this.#over(false));
    this.#socket.on("data", (chunk: Buffer) => {
      this.#engine.feed(chunk);
      this.#turn();
    });
    this.#engine.open(virtualHost === undefined ? {} : { hostname: `vhost:${virtualHost}` });
  }

  /** Attaches a link at that gateway; undefined where it is refused, or nobody answers. */
  static async attach(
    world: World,
    gateway: number,
    role: "sender" | "receiver",
    fields: AttachFields,
    handle: (event: Event) => void,
    login: Login = world.namespace.login,
  ): Promise<Client10 | undefined> {
    const port = world.portOf(gateway);
    if (port === undefined) return undefined;
    const client = new Client10(world, gateway, port, login, (event) => {
      if (event.type === "open") client.#engine.begin()[role]("link", fields);
      else handle(event);
    });
    for (let waited = 0; client.link === undefined && client.isOpen && waited < OPENING; waited += 20) {
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    if (client.link !== undefined && client.isOpen) return client;
    client.destroy();
    return undefined;
  }

  /**
   * Drains a receiver's credit and waits for the answer, after which no transfer may be in flight (AMQP 1.0, 2.6.7).
   */
  async drain(): Promise<void> {
    const link = this.link as Receiver;
    if (this.isOpen) link.drain();
    // The credit is 0 from the first frame of the last message on.
    await until(() => this.#isDrained || !this.isOpen);
  }

  /** Detaches, and waits for the answer. */
  async detach(): Promise<void> {
    this.link?.detach();
    await Promise.race([this.ended, new Promise((resolve) => setTimeout(resolve, 30_000).unref())]);
    this.destroy();
  }

  /** Without a word, as a client that crashed. */
  destroy(): void {
    this.#socket.destroy();
    this.#over(false);
  }

  #turn(): void {
    for (let event = this.#engine.next(); event !== undefined; event = this.#engine.next()) {
      if (event.type === "attached" && (event.link.peer?.source ?? event.link.peer?.target)) this.link = event.link;
      if (event.type === "drained") this.#isDrained = true;
      if (event.type === "detached") this.#over(true);
      if ((event.type === "detach" || event.type === "close") && event.by !== "host" && event.by !== "transport") {
        const { condition = "no error", description = "" } = event.error ?? {};
        const isTemporary = description.endsWith("SASL code 4"); // sys-temp: the login could not be checked
        if (!ALLOWED.includes(condition) && !isTemporary) this.#world.complain(`AMQP 1.0: ${condition} ${description}`);
        this.#over(true);
      }
      this.#handle(event);
    }
    for (const piece of this.#engine.takeOutput()) this.#socket.write(piece);
  }

  #over(inOrder: boolean): void {
    this.isOpen = false;
    this.#end(inOrder);
  }
}
