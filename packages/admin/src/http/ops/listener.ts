/**
 * The ops listener: health checks and metrics over HTTP, on a port of its own that only reads.
 *
 *     GET /healthz   200 as long as the process answers
 *     GET /readyz    200 if clients can be served, else 503 and why not, a line each
 *     GET /metrics   Prometheus's text format; also RabbitMQ's own names under its profile, or with ?prefix=rabbitmq
 *     GET /metrics/per-object   the same, with the numbers of each queue
 *     GET /metrics/detailed     the families of queue metrics that the query names, as in RabbitMQ
 *
 * It opens before anything else is started and closes last, so that a gateway that starts or stops says so.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { codeOf } from "@amqp/util";
import type { Logger } from "pino";
import { refuseListen } from "../../util/listen-error.ts";
import type { OpsConfig } from "../options.ts";
import { HttpPort } from "../port.ts";
import { targetOf } from "../target.ts";
import { PREFIX, toDetailedText, toText } from "./metrics.ts";
import { type Detail, processMetrics, type Report } from "./report.ts";

/** The gateway's lifecycle stage. */
type Stage = "starting" | "serving" | "stopping";

/** Provides a report from each serving process, and the reasons why others do not serve. */
export interface Reporting {
  reports(detail: Detail): Promise<{ readonly reports: readonly Report[]; readonly problems: readonly string[] }>;
  /** A process that serves clients itself is in its report already. */
  readonly isSeparate: boolean;
}

export interface OpsOptions extends OpsConfig {
  /** The gateway's version, for the metric `build_info`. */
  readonly version: string;
}

interface Answer {
  readonly status: number;
  readonly text: string;
  readonly type?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

const PLAIN_TEXT_TYPE = "text/plain; charset=utf-8";
/** The media type of Prometheus's text format. */
const METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8";
/** Health checks and scrapes need few connections, and other clients must not hold many. */
const LIMITS = { connections: 100, requestTimeout: 10_000 };

export class OpsListener {
  readonly #port: HttpPort;
  #config: OpsOptions;
  readonly #log: Logger;
  #stage: Stage = "starting";
  #reporting: Reporting | undefined;

  private constructor(config: OpsOptions, log: Logger) {
    this.#config = config;
    this.#log = log;
    this.#port = new HttpPort(LIMITS, (request, response) => void this.#serve(request, response));
  }

  /**
   * Opens the operations port.
   * Undefined if the default port is taken: a second gateway on a machine must still start.
   * @param warn is called in that case
   * @throws BootError
   */
  static async open(config: OpsOptions, log: Logger, warn: (text: string) => void): Promise<OpsListener | undefined> {
    const { host, port, isNamed } = config;
    const listener = new OpsListener(config, log);
    try {
      await listener.#port.open(host, port);
    } catch (error) {
      const another = "set AMQP_OPS_PORT to another port, or to none";
      if (codeOf(error) !== "EADDRINUSE" || isNamed)
        refuseListen(error, { host, port, hostSetting: "AMQP_OPS_HOST", another });
      warn(`port ${port} on ${host} is taken: health checks and metrics are not served; ${another}`);
      return undefined;
    }
    return listener;
  }

  get port(): number {
    return this.#port.number;
  }

  /** Records that the gateway now serves clients. */
  serving(reporting: Reporting, hasRabbitMqNames: boolean = false): void {
    if (hasRabbitMqNames) this.#config = { ...this.#config, hasRabbitMqNames };
    this.#reporting = reporting;
    if (this.#stage === "starting") this.#stage = "serving";
  }

  /** Makes /readyz fail, so that load balancers send no more clients. */
  stopping(): void {
    this.#stage = "stopping";
  }

  async close(): Promise<void> {
    await this.#port.close();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    let answer: Answer;
    try {
      answer = await this.#answer(request);
    } catch (error) {
      this.#log.error({ err: error, url: request.url }, "a request to the ops listener failed");
      answer = { status: 500, text: "internal error: see the gateway's log\n" };
    }
    const { status, text, type = PLAIN_TEXT_TYPE, headers = {} } = answer;
    const length = Buffer.byteLength(text);
    response.writeHead(status, {
      "content-type": type,
      "content-length": length,
      "cache-control": "no-store",
      ...headers,
    });
    response.end(request.method === "HEAD" ? undefined : text);
  }

  async #answer(request: IncomingMessage): Promise<Answer> {
    const { method } = request;
    if (method !== "GET" && method !== "HEAD")
      return { status: 405, text: "this port is read-only: use GET\n", headers: { allow: "GET, HEAD" } };
    const target = targetOf(request);
    switch (target?.pathname) {
      case "/healthz":
        return { status: 200, text: "ok\n" };
      case "/readyz":
        return this.#ready();
      case "/metrics":
        return this.#metrics(
          target.searchParams.get("prefix"),
          this.#config.isPerObject === true ? "queues" : "totals",
        );
      case "/metrics/per-object":
        return this.#metrics(target.searchParams.get("prefix"), "queues");
      case "/metrics/detailed": {
        const { reports = [] } = (await this.#reporting?.reports("queues")) ?? {};
        const text = await toDetailedText(reports, target.searchParams, this.#config.version);
        return text === undefined
          ? { status: 400, text: "the regular expression in `queue` is invalid, or takes too long to match\n" }
          : { status: 200, text, type: METRICS_TYPE };
      }
      default:
        return {
          status: 404,
          text: "there are /healthz, /readyz, /metrics, /metrics/per-object and /metrics/detailed\n",
        };
    }
  }

  async #ready(): Promise<Answer> {
    const problems = await this.#problems();
    if (problems.length === 0) return { status: 200, text: "ready\n" };
    return { status: 503, text: problems.map((problem) => `${problem}\n`).join("") };
  }

  async #problems(): Promise<readonly string[]> {
    if (this.#stage !== "serving" || this.#reporting === undefined) return [`the gateway is ${this.#stage}`];
    const { reports, problems } = await this.#reporting.reports("problems");
    // The workers of a gateway often report the same problem.
    return [...new Set([...problems, ...reports.flatMap((report) => report.problems)])];
  }

  async #metrics(prefix: string | null, detail: Detail): Promise<Answer> {
    if (prefix !== null && !/^[a-z][a-z0-9_]{0,63}$/.test(prefix))
      return { status: 400, text: "prefix must be the start of a metric name: a-z, 0-9 and _\n" };
    const prefixes =
      prefix === null && this.#config.hasRabbitMqNames === true ? [PREFIX, "rabbitmq"] : [prefix ?? PREFIX];
    const reporting = this.#reporting;
    const { reports, problems } = (await reporting?.reports(detail)) ?? { reports: [], problems: [] };
    const own = reporting?.isSeparate === false ? [] : await processMetrics();
    const isReady = this.#stage === "serving" && problems.length === 0;
    const { version } = this.#config;
    return { status: 200, text: await toText(reports, { own, isReady, prefixes, version }), type: METRICS_TYPE };
  }
}
