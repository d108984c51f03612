// The store of a torture run's nats-server, and the storage fault that the run's setup asks for.
import { closeSync, fsyncSync, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { mountDisk, whyNoDisk } from "../../../harness/faults/power-cut.ts";
import { damageStore, STORE_PARTS, snapshotStore } from "../../../harness/faults/storage-faults.ts";
import type { StorageLoss } from "../../../harness/laws/history.ts";
import { temporaryFolder } from "../../../harness/owned.ts";
import { randomOf } from "../../../harness/random.ts";
import type { StorageSetup } from "../setup.ts";
import type { Processes } from "./processes.ts";

export interface FaultyStorage extends StorageLoss {
  readonly storeDir: string;
  /** Configuration of nats-server. */
  readonly conf: string;
  readonly killsGateways: boolean;
  /** Saves the state to which the store can fall back. */
  checkpoint(processes: Processes): Promise<void>;
  /** Damages the store. nats-server must be dead. */
  fail(): Promise<void>;
}

/** The reason why this machine cannot run the setup, or undefined if it can. */
export async function whyUnsupported({ storage }: StorageSetup): Promise<string | undefined> {
  return storage === "power-cut" || storage === "synced-power-cut" ? await whyNoDisk() : undefined;
}

/** Undefined if the setup has no storage fault. */
export async function createStorage(setup: StorageSetup, seed: number): Promise<FaultyStorage | undefined> {
  const reason = await whyUnsupported(setup);
  if (reason !== undefined) throw new Error(`${reason}; run this seed with --set storage=files`);
  if (setup.storage === "none") return undefined;
  return setup.storage === "files" ? damagedFiles(setup, seed) : await powerCut(setup, seed);
}

function damagedFiles(setup: StorageSetup, seed: number): FaultyStorage {
  const storeDir = temporaryFolder("torture-store");
  let snapshot = "";
  return {
    storeDir,
    conf: "",
    killsGateways: setup.outage === "machine",
    mayLoseMessages: setup.stream !== "intact" || setup.bucket !== "intact",
    mayLoseTopology: setup.bucket !== "intact",
    checkpoint: async (processes) => {
      if (!STORE_PARTS.some((part) => setup[part] === "older")) return;
      await processes.outage(false, async () => {
        snapshot = snapshotStore(storeDir);
      });
    },
    fail: async () => {
      for (const part of STORE_PARTS) {
        const [damage, intact] = [setup[part], randomOf(seed, `intact ${part}`).pick([0, 0.5, 0.9])];
        if (damage !== "intact") damageStore(storeDir, { part, damage, intact, snapshot });
      }
    },
  };
}

async function powerCut(setup: StorageSetup, seed: number): Promise<FaultyStorage> {
  const disk = await mountDisk();
  const isSynced = setup.storage === "synced-power-cut";
  return {
    storeDir: disk.path,
    conf: isSynced ? "jetstream { sync_interval: always }" : "",
    killsGateways: setup.outage === "machine",
    mayLoseMessages: !isSynced,
    mayLoseTopology: !isSynced,
    checkpoint: async () => {
      if (!isSynced) await disk.sync();
    },
    fail: async () => {
      // The kernel writes files back one by one, so some of them are newer than others after a cut.
      for (const name of isSynced ? [] : readdirSync(disk.path, { recursive: true, encoding: "utf8" })) {
        if (!randomOf(seed, `written back ${name}`).chance(0.5)) continue;
        const descriptor = openSync(join(disk.path, name), "r");
        fsyncSync(descriptor);
        closeSync(descriptor);
      }
      await disk.cutPower();
    },
  };
}
