// The course of a run while its clients work: process faults throughout, and at most one storage fault after the first
// third.
import { setTimeout as sleep } from "node:timers/promises";
import { randomOf } from "../../../harness/random.ts";
import type { SetupOptions } from "../setup.ts";
import { dealers, dealFaults, type FaultKind } from "./faults.ts";
import type { Processes } from "./processes.ts";
import type { FaultyStorage } from "./storage.ts";

/** The seed decides the setup, operations and faults. Their timing against each other varies. */
export interface RunOptions extends SetupOptions {
  /** How long the clients work. Boot, recovery from a storage fault, drain and verdict come on top. */
  readonly seconds: number;
  readonly faults: readonly FaultKind[];
  /** The `amqp-gateway.js` of another build, such as a release. */
  readonly program?: string | undefined;
}

export interface StorageFaultListener {
  /** The last work before the fault. */
  approaching?(): Promise<void>;
  /** nats-server is dead, and its store is about to be damaged. */
  failed(storage: FaultyStorage): void;
  /** All processes run again. */
  restarted(): Promise<void>;
}

/** Resolves when the time is over and all processes run. */
export async function playSchedule(
  { seed, seconds, faults, servers = 1 }: RunOptions,
  processes: Processes,
  storage: FaultyStorage | undefined,
  listener: StorageFaultListener,
): Promise<void> {
  if (storage === undefined) return await processFaults("faults", seconds);
  await processFaults("early faults", seconds / 3);
  await storage.checkpoint(processes);
  await sleep(randomOf(seed, "storage fault").integer(3_000, 6_000));
  await listener.approaching?.();
  await processes.outage(storage.killsGateways, async () => {
    listener.failed(storage);
    await storage.fail();
  });
  await listener.restarted();
  await processFaults("faults", (seconds * 2) / 3);

  async function processFaults(name: string, duration: number): Promise<void> {
    const over = new AbortController();
    const { signal } = over;
    const phase = {
      gateways: processes.live,
      get isStopping() {
        return signal.aborted;
      },
      pause: (milliseconds: number) => sleep(milliseconds, undefined, { signal }).catch(() => undefined),
    };
    const dealt = dealers(servers, faults).map((kinds, n) =>
      dealFaults(processes, randomOf(seed, n === 0 ? name : `${name} ${n}`), kinds, phase),
    );
    await Promise.all([...dealt, phase.pause(duration * 1_000).then(() => over.abort())]).finally(() => over.abort());
  }
}

/** The command line arguments that repeat a run. */
export function argumentsOf({ seed, seconds, faults, servers, set, program }: RunOptions): string {
  const given = Object.entries({ seed, seconds, faults: faults.join(",") || "none", servers, set, program });
  return given.flatMap(([name, value]) => (value === undefined ? [] : `--${name} ${value}`)).join(" ");
}
