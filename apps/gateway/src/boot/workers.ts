/**
 * Workers: several processes that share the port (node:cluster), each an ordinary gateway on one NATS system. This is
 * the parent's side: it starts the workers (worker.ts), replaces a dead one after a growing delay, and stops them.
 *
 *     starting ──serving──► serving ──exited──► waiting ──delay over──► starting      stop(): from each ──► stopped
 *
 * The first worker starts alone, so a boot error is reported once, and the stream and the bucket are created once. A
 * failed first start fails the boot; later starts are retried forever.
 */
import cluster, { type Worker } from "node:cluster";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { Detail, Report } from "@amqp/admin";
import type { Reporting } from "@amqp/admin/ops";
import { BootError, within } from "@amqp/util";
import type { ConfigOnNats } from "../config/config.ts";
import type { Logger } from "../telemetry/log.ts";
import type { History } from "./history.ts";
import { fixPorts, type Served } from "./ports.ts";
import type { Steps } from "./steps.ts";

/** A worker's messages to its parent. */
export type FromWorker =
  | { readonly kind: "ready" }
  | { readonly kind: "serving"; readonly inForce: InForce }
  | { readonly kind: "report"; readonly id: number; readonly report: Report | undefined }
  | { readonly kind: "history"; readonly history: History }
  | { readonly kind: "refused"; readonly text: string };

/** The settings that the stored data can change. */
type InForce = Pick<Served, "hasUsers" | "profile">;

/** The state that the supervisors of all workers share. */
interface Shared {
  history: History;
}

/** The parent's messages to a worker. */
export type ToWorker =
  | { readonly kind: "serve"; readonly config: ConfigOnNats; readonly name: string; readonly history: History }
  | { readonly kind: "reload" }
  | { readonly kind: "report"; readonly id: number; readonly detail: Detail }
  | { readonly kind: "stop" };

/** The first and the longest delay before a worker is replaced. */
const MIN_RESTART_DELAY_MS = 100;
const MAX_RESTART_DELAY_MS = 10_000;
/** A run of this length resets the restart backoff. */
const STABLE_RUN_MS = 30_000;
/** Covers a worker's own stop steps without the wait for jobs, with a margin. */
const STOP_TIMEOUT_MS = 18_000;

/** Covers JetStream's timeout of two seconds, with a margin. */
const REPORT_TIMEOUT_MS = 3_000;
/** This timeout also covers the five seconds in which queues are counted. */
const METRICS_TIMEOUT_MS = 8_000;

/** Starts the workers; NATS is connected. */
export async function bootWorkers(config: ConfigOnNats, log: Logger, steps: Steps): Promise<Served> {
  // The ports are fixed first, so that all workers get the same ones, also workers that start later.
  const { port, tlsPort, management } = await fixPorts(config);
  const tls = config.tls && { ...config.tls, port: tlsPort ?? 0 };
  // The source and the compiled file have the same name.
  const exec = fileURLToPath(
    new URL(`./worker${import.meta.url.slice(import.meta.url.lastIndexOf("."))}`, import.meta.url),
  );
  cluster.setupPrimary({ exec, args: [], serialization: "advanced" });
  const shared: Shared = { history: {} };
  const workers = Array.from({ length: config.workers }, (_, number) => {
    // The first worker serves the management API for all, and asks the others for their state.
    const own = number === 0 ? { management } : { management: undefined, controlSocket: undefined };
    return new WorkerSupervisor(`${number + 1}`, { ...config, port, tls, ops: undefined, ...own }, log, shared);
  });
  const [first, ...others] = workers;
  const started = await steps.take(
    async () => first?.start(),
    () => Promise.all(workers.map((worker) => worker.stop())),
    STOP_TIMEOUT_MS + (config.limits.stopping ?? 0) + 1000,
  );
  if (started !== undefined) throw started;
  const refused = (await steps.take(() => Promise.all(others.map((worker) => worker.start())))).find(Boolean);
  if (refused !== undefined) throw refused;
  const reload = async (): Promise<void> => {
    for (const worker of workers) worker.reload();
  };
  return {
    port,
    tlsPort,
    managementPort: management?.isTlsOnly ? undefined : management?.port,
    managementTlsPort: management?.tls?.port,
    reload,
    ...first?.inForce,
    lost: new Promise(() => {}),
    reporting: { reports: (detail) => gather(workers, detail), isSeparate: true },
  };
}

async function gather(workers: readonly WorkerSupervisor[], detail: Detail): ReturnType<Reporting["reports"]> {
  const reports: Report[] = [];
  const problems: string[] = [];
  await Promise.all(
    workers.map(async (worker) => {
      const report = await worker.report(detail);
      if (report === undefined) problems.push(`worker ${worker.name} does not answer: it may be restarting`);
      else reports.push(report);
    }),
  );
  return { reports, problems };
}

/** Supervises one worker: its current process, and each replacement. */
class WorkerSupervisor {
  inForce: InForce = {};
  readonly name: string;
  readonly #shared: Shared;
  readonly #config: ConfigOnNats;
  readonly #log: Logger;
  readonly #stopping = new AbortController();
  #worker: Worker | undefined;
  #supervising: Promise<void> | undefined;
  /** Unanswered report requests. */
  readonly #pendingReports: Map<number, (report: Report | undefined) => void> = new Map();
  #lastReportId = 0;

  constructor(name: string, config: ConfigOnNats, log: Logger, shared: Shared) {
    this.#shared = shared;
    this.name = name;
    this.#config = config;
    this.#log = log;
  }

  /** Resolves to undefined when the worker serves, or to the error that prevents it. */
  async start(): Promise<Error | undefined> {
    const { exited, serving } = this.#fork();
    const refused = await serving;
    if (refused === undefined) this.#supervising = this.#supervise(exited);
    return refused;
  }

  /** Asks the worker to reload its certificate. A starting worker reads it anyway. */
  reload(): void {
    if (this.#worker?.isConnected()) this.#worker.send({ kind: "reload" } satisfies ToWorker);
  }

  /** The worker's report; undefined if it does not serve or answer. */
  async report(detail: Detail): Promise<Report | undefined> {
    const worker = this.#worker;
    if (worker?.isConnected() !== true) return undefined;
    const id = ++this.#lastReportId;
    const answer = new Promise<Report | undefined>((resolve) => this.#pendingReports.set(id, resolve));
    worker.send({ kind: "report", id, detail } satisfies ToWorker);
    try {
      const timeoutMs = detail === "problems" ? REPORT_TIMEOUT_MS : METRICS_TIMEOUT_MS;
      return await within(timeoutMs, answer);
    } finally {
      this.#pendingReports.delete(id);
    }
  }

  /** Asks the worker to stop, and kills it after a timeout. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    const worker = this.#worker;
    if (worker !== undefined && !worker.isDead()) {
      const exited = once(worker, "exit");
      if (worker.isConnected()) worker.send({ kind: "stop" } satisfies ToWorker);
      const late = setTimeout(
        () => {
          this.#log.error({ worker: this.name }, "a worker did not stop in time: killing it");
          worker.process.kill("SIGKILL");
        },
        STOP_TIMEOUT_MS + (this.#config.limits.stopping ?? 0),
      );
      await exited;
      clearTimeout(late);
    }
    await this.#supervising;
  }

  /** Replaces the worker whenever it exits, until `stop` is called. */
  async #supervise(exited: Promise<string>): Promise<void> {
    const { signal } = this.#stopping;
    let delay = 0;
    let since = performance.now();
    for (;;) {
      const how = await exited;
      if (signal.aborted) return;
      delay =
        performance.now() - since > STABLE_RUN_MS || delay === 0
          ? MIN_RESTART_DELAY_MS
          : Math.min(delay * 2, MAX_RESTART_DELAY_MS);
      this.#log.warn({ worker: this.name, delay }, `worker ${this.name} ${how}: starting another one in ${delay} ms`);
      await sleep(delay, undefined, { signal }).catch(() => {});
      if (signal.aborted) return;
      since = performance.now();
      const next = this.#fork();
      exited = next.exited;
      void next.serving.then((refused) => {
        if (signal.aborted) return;
        if (refused === undefined) this.#log.info({ worker: this.name }, `worker ${this.name} serves again`);
        else this.#log.error({ worker: this.name }, `worker ${this.name} failed to restart: ${refused.message}`);
      });
    }
  }

  #fork(): { readonly exited: Promise<string>; readonly serving: Promise<Error | undefined> } {
    const worker = cluster.fork();
    this.#worker = worker;
    const exited = new Promise<string>((resolve) => {
      worker.once("exit", (code, signal) => resolve(signal ? `was ended by ${signal}` : `ended with code ${code}`));
    });
    const serving = new Promise<Error | undefined>((resolve) => {
      worker.on("message", (message: FromWorker) => {
        if (message.kind === "ready") {
          worker.send({
            kind: "serve",
            config: this.#config,
            name: this.name,
            history: this.#shared.history,
          } satisfies ToWorker);
        } else if (message.kind === "history") {
          const hasUsers = this.#shared.history.hasUsers || message.history.hasUsers;
          this.#shared.history = { ...message.history, hasUsers };
        } else if (message.kind === "report") this.#pendingReports.get(message.id)?.(message.report);
        else if (message.kind === "serving") {
          this.inForce = message.inForce;
          resolve(undefined);
        } else resolve(new BootError(message.text));
      });
      void exited.then((how) => resolve(new BootError(`worker ${this.name} ${how} during its start`)));
    });
    // A send to a worker that has just died fails. Its exit is reported separately.
    worker.on("error", (error) => this.#log.debug({ err: error, worker: this.name }, "a worker could not be reached"));
    this.#log.debug({ worker: this.name, pid: worker.process.pid }, `worker ${this.name} starts`);
    return { exited, serving };
  }
}
