// What the harness has started and must take away: child processes, temporary folders, and what helpers open in a test.
// gateway.ts and nats-server.ts register here; each-file.ts calls `releaseAll` after each test file, and the exit hook
// does the same without waiting where a run ends early.
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PATIENCE } from "./patience.ts";

const processes: Set<ChildProcess> = new Set();
const orphans: Set<number> = new Set();
const folders: Set<string> = new Set();
const stops: Set<() => Promise<void>> = new Set();

const endings: (() => unknown)[] = [];

process.once("exit", () => {
  for (const child of processes) child.kill("SIGKILL");
  for (const pid of orphans) killOrphan(pid);
  for (const folder of folders) removeFolder(folder);
});

/** From now on this is done after every test of this process: for helpers, which close there what a test has opened. */
export function afterTest(end: () => unknown): void {
  endings.push(end);
}

/** Does what {@link afterTest} was given, the latest first. */
export async function endTest(): Promise<void> {
  for (const end of endings.toReversed()) await end();
}

/** For what runs in this process: {@link releaseAll} stops it, also where it was stopped before. */
export function ownStop(stop: () => Promise<void>): void {
  stops.add(stop);
}

/** A new temporary folder, gone after {@link releaseAll} or when this process exits. */
export function temporaryFolder(prefix: string): string {
  const folder = mkdtempSync(join(tmpdir(), `${prefix}-`));
  folders.add(folder);
  return folder;
}

/** Removes a folder and forgets it. */
export function removeFolder(folder: string): void {
  folders.delete(folder);
  rmSync(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 50 });
}

/** The child is killed by {@link releaseAll} or at exit, unless it ended before. */
export function own(child: ChildProcess): void {
  processes.add(child);
  child.once("exit", () => processes.delete(child));
}

/** A process that a child of ours started and may leave behind: killed by {@link releaseAll} or at exit. */
export function ownOrphan(pid: number): void {
  orphans.add(pid);
}

/** Kills such a process where it still runs, and forgets it. */
export function killOrphan(pid: number): void {
  if (!orphans.delete(pid)) return;
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // It has ended by itself.
  }
}

/** Forgets such a process: who started it has stopped it. */
export function disownOrphan(pid: number): void {
  orphans.delete(pid);
}

/** Resolves when the child has exited; at once where it already has. */
export async function exited(child: ChildProcess): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  await once(child, "exit");
}

/**
 * Sends the signal and waits for the exit; SIGKILL where that takes longer than `patience` milliseconds.
 *
 * @returns whether the child ended by itself, without SIGKILL by force.
 */
export async function endProcess(child: ChildProcess, signal: NodeJS.Signals, patience = PATIENCE): Promise<boolean> {
  const gone = exited(child);
  if (child.exitCode === null && child.signalCode === null) child.kill(signal);
  let forced = false;
  const timer = setTimeout(() => {
    forced = true;
    child.kill("SIGKILL");
  }, patience);
  await gone;
  clearTimeout(timer);
  return !forced;
}

/** Ends every process of this harness and removes every folder: gateways first get the chance to stop in order. */
export async function releaseAll(): Promise<void> {
  await Promise.all([...stops].map((stop) => stop()));
  stops.clear();
  await Promise.all([...processes].map((child) => endProcess(child, "SIGTERM")));
  for (const pid of orphans) killOrphan(pid);
  for (const folder of folders) removeFolder(folder);
}
