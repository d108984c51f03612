/** Reads a running RabbitMQ through its management API, and finds its AMQP port. It changes nothing there. */
import type { JsonObject } from "@amqp/protocols";
import { BootError } from "@amqp/util";
import { BadDefinitions, type Definitions, parseDefinitions } from "../definitions/format.ts";
import { type AmqpUri, InvalidShovel, parseUri } from "../shovels/uri.ts";

const REQUEST_TIMEOUT_MS = 60_000;

export interface LiveQueue {
  readonly vhost: string;
  readonly name: string;
  readonly type?: string;
  readonly exclusive?: boolean;
  readonly auto_delete?: boolean;
  readonly arguments?: JsonObject;
  /** These come from statistics, which are a few seconds old, and absent where they are off. */
  readonly effective_policy_definition?: JsonObject;
  readonly messages?: number | undefined;
  readonly consumers?: number;
  /** How federation fills it from this broker, with the remedy. */
  readonly fedFromHere?: string | undefined;
}

export interface Overview {
  readonly product_name?: string;
  readonly rabbitmq_version?: string;
  readonly cluster_name?: string;
  readonly listeners?: readonly { readonly protocol: string; readonly port: number }[];
}

export interface Snapshot {
  readonly overview: Overview;
  readonly definitions: Definitions;
  readonly queues: readonly LiveQueue[];
  readonly plugins: readonly string[];
  readonly connections: readonly { readonly protocol?: string; readonly auth_mechanism?: string }[];
}

export class RabbitMq {
  readonly user: string;
  readonly #url: URL;
  readonly #password: string;

  /** @throws BootError */
  constructor(text: string) {
    const url = URL.parse(text);
    const remedy = "write https://USER:PASSWORD@HOST:15671, with the password percent-encoded";
    // The text is not shown: it holds a password.
    if (
      url === null ||
      !/^https?:$/.test(url.protocol) ||
      url.username === "" ||
      /@/.test(url.pathname + url.search + url.hash)
    )
      throw new BootError("this is not a management URL with an administrator's login", remedy);
    try {
      [this.user, this.#password] = [decodeURIComponent(url.username), decodeURIComponent(url.password)];
    } catch {
      throw new BootError("the login in the management URL is not percent-encoded", remedy);
    }
    this.#url = new URL(`${url.origin}${url.pathname.replace(/\/(api\/?)?$/, "")}/api/`);
  }

  /** @throws BootError */
  async snapshot(): Promise<Snapshot> {
    const overview = await this.#get<Overview>("overview");
    if (overview.product_name === "amqp")
      throw new BootError(`${this.#url.origin} is a gateway, not RabbitMQ`, "use backup and restore, or a shovel");
    const [definitions, queues, nodes, connections] = await Promise.all([
      this.definitions(),
      this.queues(),
      this.#get<readonly { readonly enabled_plugins?: readonly string[] }[]>("nodes"),
      this.#get<Snapshot["connections"]>("connections"),
    ]);
    const plugins = [...new Set(nodes.flatMap((node) => node.enabled_plugins ?? []))];
    return { overview, definitions, queues, plugins, connections };
  }

  /** @throws BootError */
  async definitions(): Promise<Definitions> {
    try {
      return parseDefinitions(JSON.stringify(await this.#get("definitions")), "/");
    } catch (error) {
      if (!(error instanceof BadDefinitions)) throw error;
      throw new BootError(`RabbitMQ's definitions cannot be read: ${error.problems.join("; ")}`);
    }
  }

  /** @throws BootError */
  queues(): Promise<readonly LiveQueue[]> {
    return this.#get("queues?disable_stats=false&enable_queue_totals=true");
  }

  /**
   * The queues with their ready and unacknowledged `messages`. Only the count of a quorum queue or a
   * stream can be five seconds old. @throws BootError
   */
  async totals(): Promise<readonly LiveQueue[]> {
    const queues = await this.#get<readonly LiveQueue[]>("queues?disable_stats=true&enable_queue_totals=true");
    if (queues.every(({ messages }) => messages !== undefined)) return queues;
    // Only the statistics count a stream.
    const counts = new Map((await this.queues()).map(({ vhost, name, messages }) => [`${vhost}\0${name}`, messages]));
    return queues.map((queue) => ({
      ...queue,
      messages: queue.messages ?? counts.get(`${queue.vhost}\0${queue.name}`),
    }));
  }

  /**
   * By default the management URL's host and login, with the port that RabbitMQ reports. A login that came over HTTPS
   * is not sent without TLS.
   * @throws BootError
   */
  amqpUri({ listeners = [] }: Overview, given: string | undefined): AmqpUri {
    const ports = new Map(listeners.map(({ protocol, port }) => [protocol, port]));
    const isTls = this.#url.protocol === "https:" || !ports.has("amqp");
    const port = ports.get(isTls ? "amqp/ssl" : "amqp");
    if (given === undefined && port === undefined)
      throw new BootError(`RabbitMQ reports no AMQP port${isTls ? " with TLS" : ""}`, "name one in --amqp-url");
    try {
      const uri = parseUri(given ?? `${isTls ? "amqps" : "amqp"}://${this.#url.hostname}:${port}`, "--amqp-url");
      if (uri.host === "") throw new InvalidShovel("--amqp-url needs a host");
      return uri.user === undefined ? { ...uri, user: this.user, password: this.#password } : uri;
    } catch (error) {
      throw error instanceof InvalidShovel ? new BootError(error.message) : error;
    }
  }

  async #get<T>(path: string): Promise<T> {
    const url = new URL(path, this.#url);
    const authorization = `Basic ${Buffer.from(`${this.user}:${this.#password}`).toString("base64")}`;
    const failed = (error: Error): never => {
      const { message, code } = (error.cause ?? error) as NodeJS.ErrnoException;
      throw new BootError(
        `${url.origin}${url.pathname} cannot be read (${message || code})`,
        "check RabbitMQ's management URL",
      );
    };
    const init = {
      headers: { authorization },
      redirect: "error",
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    } as const;
    const response = await fetch(url, init).catch(failed);
    if (response.status === 401 || response.status === 403)
      throw new BootError(
        `RabbitMQ refuses ${this.user} for ${url.pathname}`,
        "check the password, and that the user has the tag administrator",
      );
    if (!response.ok) failed(new Error(`status ${response.status}`));
    return (await response.json().catch(failed)) as T;
  }
}
