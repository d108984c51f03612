/**
 * An exclusive lock on a file, which the kernel holds until the last process with its descriptor has ended. It
 * therefore works between containers on one volume, and cannot go stale.
 */
import { spawnSync } from "node:child_process";
import { closeSync, constants, openSync } from "node:fs";
import { codeOf } from "@amqp/util";

/** Flags of `open` that lock the file: O_EXLOCK of macOS, and libuv's UV_FS_O_EXLOCK on Windows. */
const LOCK_FLAGS: Partial<Record<NodeJS.Platform, number>> = {
  darwin: 0x20 | constants.O_NONBLOCK,
  win32: 0x1000_0000,
};

export interface FileLock {
  readonly fd: number;
  /** Why the file is open but not locked: the system or the file system has no locks. */
  readonly unavailable?: string;
}

/** Returns undefined if another process holds the lock. Closing the descriptor releases it. */
export function tryLock(path: string): FileLock | undefined {
  const lockFlags = LOCK_FLAGS[process.platform];
  let fd: number;
  try {
    fd = openSync(path, constants.O_RDWR | constants.O_CREAT | (lockFlags ?? 0), 0o600);
  } catch (error) {
    if (codeOf(error) === "EAGAIN" || codeOf(error) === "EBUSY") return undefined;
    throw error;
  }
  if (lockFlags !== undefined) return { fd };
  // Node.js has no flock(2). The lock belongs to the open file that the command inherits, and so outlasts the command.
  const { status, stderr, error } = spawnSync("flock", ["-n", "3"], {
    stdio: ["ignore", "ignore", "pipe", fd],
    encoding: "utf8",
    env: { PATH: `${process.env.PATH ?? ""}:/usr/bin:/bin` },
  });
  if (status === 0) return { fd };
  if (status !== 1 || stderr !== "") return { fd, unavailable: error?.message ?? stderr.trim() };
  closeSync(fd);
  return undefined;
}
