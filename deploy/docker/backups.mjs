// The backups and restores of the Helm chart, on top of the gateway's commands:
//
//     backup FOLDER KEEP           writes a backup into FOLDER, and deletes all but the latest KEEP
//     schedule FOLDER KEEP HOURS   does so each day at these hours (UTC), beside a running gateway
//     restore BACKUP               restores it, unless the data folder was restored from it before
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const HOUR_MS = 3_600_000;
const RETRY_DELAY_MS = 300_000;
/** Folders with other names are never deleted. */
const OWN_NAME = /^\d{4}-\d\d-\d\dT\d{6}Z$/;

const stopping = new AbortController();
process.on("SIGTERM", () => stopping.abort());

/** @param {...string} args */
async function succeeds(...args) {
  const child = spawn("sh", [join(import.meta.dirname, "entrypoint.sh"), ...args], { stdio: "inherit" });
  const stop = () => child.kill();
  stopping.signal.addEventListener("abort", stop);
  const [code] = await once(child, "exit");
  stopping.signal.removeEventListener("abort", stop);
  return code === 0;
}

/**
 * @param {string} folder
 * @param {number} keep
 */
async function backUp(folder, keep) {
  const name = new Date().toISOString().replace(/:|\.\d+/g, "");
  if (!(await succeeds("backup", join(folder, name)))) return false;
  const own = readdirSync(folder).filter((each) => OWN_NAME.test(each) && each <= name);
  // A backup that was killed has no manifest.
  const kept = own
    .filter((each) => existsSync(join(folder, each, "manifest.json")))
    .sort()
    .slice(-keep);
  for (const each of own) if (!kept.includes(each)) rmSync(join(folder, each), { recursive: true });
  return true;
}

/** Without a running gateway, a backup would take the data folder and keep the gateway from starting. */
async function isGatewayReady() {
  const response = await fetch(`http://127.0.0.1:${process.env.AMQP_OPS_PORT}/readyz`).catch(() => undefined);
  if (response?.ok !== true) console.error("the backup waits, because the gateway is not ready");
  return response?.ok === true;
}

/**
 * @param {string} folder
 * @param {number} keep
 * @param {number[]} hours
 */
async function schedule(folder, keep, hours) {
  /** @param {number} milliseconds */
  const pause = (milliseconds) => sleep(milliseconds, true, { signal: stopping.signal }).catch(() => false);
  for (let next = Date.now(); ; next = Math.max(next, Date.now())) {
    do next += HOUR_MS - (next % HOUR_MS);
    while (!hours.includes(new Date(next).getUTCHours()));
    console.log(`the next backup starts at ${new Date(next).toISOString()}`);
    if (!(await pause(next - Date.now()))) return true;
    while (!((await isGatewayReady()) && (await backUp(folder, keep)))) if (!(await pause(RETRY_DELAY_MS))) return true;
  }
}

/**
 * An init container runs again at each start of its pod.
 * @param {string} backup
 */
async function restore(backup) {
  if (process.env.NATS_URL) return await succeeds("restore", backup);
  if (process.env.AMQP_DATA_DIR === undefined) throw new Error("set NATS_URL or AMQP_DATA_DIR");
  const marker = join(process.env.AMQP_DATA_DIR, "restored-from");
  if (existsSync(marker) && readFileSync(marker, "utf8") === backup) return true;
  if (!(await succeeds("restore", backup))) return false;
  writeFileSync(marker, backup, { flush: true });
  return true;
}

const [task = "", path, keep, hours = ""] = process.argv.slice(2);
/** @type {Record<string, typeof schedule>} */
const tasks = { backup: backUp, schedule, restore };
const run = tasks[task];
if (run === undefined || path === undefined) throw new Error("expected backup, schedule or restore, and a folder");
process.exitCode = (await run(path, Number(keep), hours.split(",").map(Number))) ? 0 : 1;
