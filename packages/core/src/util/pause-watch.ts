/**
 * Notices when this process stood still, so that the lapsed leases and timeouts that follow are not taken for a fault
 * of JetStream.
 */
import process from "node:process";
import { Lifetime } from "@amqp/util";
import type { Log } from "../logger.ts";
import { LEASE_TTL_MS } from "./lease-times.ts";

const CHECK_INTERVAL_MS = 250;
const MIN_LOGGED_MS = 1_000;
/** A pause of this length outlasts the usual lease. */
const MIN_HARMFUL_MS: number = LEASE_TTL_MS;
/** The takeovers after a lapse can make commands time out for this long. */
const AFTERMATH_MS = 60_000;

interface Pause {
  readonly endedAt: number;
  readonly text: string;
}

const watches: Set<PauseWatch> = new Set();

/** Logs each pause of the event loop, with its duration and the CPU time that the process used meanwhile. */
export class PauseWatch {
  readonly #log: Log;
  readonly #lifetime: Lifetime = new Lifetime();
  #checkedAt: number = performance.now();
  #cpu: NodeJS.CpuUsage = process.cpuUsage();
  #latest: Pause | undefined;
  #harmful: Pause | undefined;

  constructor(log: Log) {
    this.#log = log;
    this.#lifetime.every(CHECK_INTERVAL_MS, () => this.#check());
    watches.add(this);
  }

  /**
   * Describes a recent pause that outlasted a lease. A pause that has just ended is logged first, before its
   * consequences.
   */
  static recent(): string | undefined {
    let text: string | undefined;
    for (const watch of watches) {
      watch.#check();
      const pause = watch.#harmful;
      if (pause !== undefined && performance.now() - pause.endedAt < AFTERMATH_MS) text = pause.text;
    }
    return text;
  }

  /**
   * Like {@link recent}, for a lease that has just lapsed. A shorter pause can cause that if it delays a due renewal.
   */
  static beforeLapse(): string | undefined {
    for (const watch of watches) {
      watch.#check();
      const pause = watch.#latest;
      if (pause !== undefined && performance.now() - pause.endedAt < MIN_HARMFUL_MS) watch.#harmful = pause;
    }
    return PauseWatch.recent();
  }

  close(): void {
    this.#lifetime.end();
    watches.delete(this);
  }

  #check(): void {
    const now = performance.now();
    const cpu = process.cpuUsage();
    const pausedMs = Math.round(now - this.#checkedAt);
    const cpuMs = Math.round((cpu.user + cpu.system - this.#cpu.user - this.#cpu.system) / 1_000);
    this.#checkedAt = now;
    this.#cpu = cpu;
    if (pausedMs < MIN_LOGGED_MS) return;
    const text = `the gateway stood still for ${(pausedMs / 1_000).toFixed(1)} s`;
    const cause = cpuMs * 2 > pausedMs ? "it was busy" : "it was suspended, or got too little CPU time";
    const isHarmful = pausedMs >= MIN_HARMFUL_MS;
    this.#latest = { endedAt: now, text };
    if (isHarmful) this.#harmful = this.#latest;
    this.#log[isHarmful ? "warn" : "info"]({ pausedMs, cpuMs }, `${text}: ${cause}`);
  }
}
