/**
 * The wait of an orderly stop for the jobs in progress, in every protocol. Each connection says whether its own jobs
 * have ended. An application may consume on one connection and publish on another, so the connections of one client
 * address wait together.
 */

import { atMostUntil } from "@amqp/util";
import type { AwaitJobs } from "./protocol.ts";

type Jobs = Parameters<AwaitJobs>[0];

/** The stopping connections of one address. */
interface Application {
  readonly connections: Jobs[];
  timeoutMs: number;
  /** Resolves when its own jobs have ended. */
  readonly own: Promise<void>;
  /** Resolves when its connections may close. */
  readonly finished: Promise<void>;
}

/** Shared by all ports of a server. */
export class JobWait {
  /** The applications that still have jobs, by their addresses. */
  readonly #applications: Map<string | Jobs, Application> = new Map();
  #all: Promise<unknown> | undefined;

  /**
   * Returns the wait for the connections of one port. An application with consumers waits only for its own jobs, so
   * that it soon consumes through another gateway. Any other stays connected for all jobs, which may publish their
   * results through it.
   */
  within(timeoutMs: number): AwaitJobs {
    return async (jobs) => {
      const address = jobs.remote?.replace(/:\d+$/, "") ?? jobs;
      const application = this.#applications.get(address) ?? this.#add(address);
      application.connections.push(jobs);
      application.timeoutMs = Math.max(application.timeoutMs, timeoutMs);
      await application.finished;
    };
  }

  #add(address: string | Jobs): Application {
    const connections: Jobs[] = [];
    const startedAt = performance.now();
    const awaitOwn = (): Promise<unknown> =>
      atMostUntil(Math.max(0, startedAt + application.timeoutMs - performance.now()), () =>
        connections.every((jobs) => jobs.areFinished()),
      );
    // The other connections of this stop join before the first check.
    const own = Promise.resolve().then(async () => {
      await awaitOwn();
      this.#applications.delete(address);
    });
    const finished = own.then(async () => {
      if (connections.some(({ hasConsumers }) => hasConsumers)) return;
      this.#all ??= this.#awaitAll();
      await this.#all;
      // A client needs no consumer to start a job: it may have received a deferred message during the wait.
      await awaitOwn();
    });
    const application: Application = { connections, timeoutMs: 0, own, finished };
    this.#applications.set(address, application);
    return application;
  }

  async #awaitAll(): Promise<void> {
    await Promise.all([...this.#applications.values()].map(({ own }) => own));
    this.#all = undefined;
  }
}
