// A disk whose power can be cut: ext4 in an image file on a loop device. The image holds only the blocks that the file
// system has written to its device, so a copy of it lacks all data that was still in the page cache. Needs Linux and
// root.
import { execFile, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, renameSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { exited, ownStop } from "../owned.ts";
import { until } from "../patience.ts";

const run = promisify(execFile);

/** The image is sparse. */
const DISK_BYTES = 2 * 1024 ** 3;

export interface Disk {
  /** An empty directory on the disk, for a store or a data directory. A power cut does not change the path. */
  readonly path: string;
  /** Writes all cached data to the disk, as the kernel does after about 30 s. */
  sync(): Promise<void>;
  /**
   * Commits the journal, as ext4 does every 5 s: new and deleted files become durable, but unsynced contents do not.
   */
  commitJournal(): Promise<void>;
  /** Discards all cached data and mounts the disk again. First kill the processes that use it, with SIGKILL. */
  cutPower(): Promise<void>;
  /** Unmounts the disk and frees its loop device. `releaseAll` and the end of this process do so too. */
  release(): Promise<void>;
}

/** The reason why {@link mountDisk} fails on this machine, or undefined if it works. */
export async function whyNoDisk(): Promise<string | undefined> {
  if (process.platform !== "linux" || process.getuid?.() !== 0) return "mounting an ext4 image needs root on Linux";
  try {
    await (await mountDisk()).release();
    return undefined;
  } catch (error) {
    return `an ext4 image cannot be mounted: ${error instanceof Error ? error.message.trim() : error}`;
  }
}

/**
 * `noauto_da_alloc` turns off ext4's own protection of a file that is renamed over another, which other file systems
 * lack.
 */
export async function mountDisk(options: readonly "noauto_da_alloc"[] = []): Promise<Disk> {
  const folder = mkdtempSync(join(tmpdir(), "disk-"));
  const [image, copy, mountPoint] = [join(folder, "image"), join(folder, "copy"), join(folder, "mount")];
  // The shell unmounts when its input closes, even if this process is killed. `mount -o loop` frees the device on
  // unmount.
  const unmounter = spawn("sh", ["-c", 'read -r _; umount --lazy "$1"; rm -rf "$2"', "sh", mountPoint, folder], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  const release = async (): Promise<void> => {
    unmounter.stdin.destroy();
    await exited(unmounter);
  };
  ownStop(release);
  // The copy reads the image through the host's cache, so flushing to the host's disk would only make tests depend on
  // its speed.
  const mount = (): Promise<unknown> =>
    run("mount", ["-t", "ext4", "-o", ["loop,noinit_itable,nobarrier", ...options].join(","), image, mountPoint]);
  const sync = async (): Promise<void> => void (await run("sync", ["--file-system", mountPoint]));
  const path = join(mountPoint, "data");
  try {
    mkdirSync(mountPoint);
    writeFileSync(image, "");
    truncateSync(image, DISK_BYTES);
    await run("mkfs.ext4", ["-q", "-F", "-E", "lazy_journal_init=1", image]);
    await mount();
    mkdirSync(path);
    await sync();
  } catch (error) {
    await release();
    throw error;
  }
  return {
    path,
    sync,
    release,
    // ext4 has one running transaction, so an fsync of any changed file commits the metadata of all.
    commitJournal: async () => writeFileSync(join(mountPoint, "commit"), "x", { flag: "a", flush: true }),
    cutPower: async () => {
      const device = basename((await run("findmnt", ["-n", "-o", "SOURCE", mountPoint])).stdout.trim());
      // A copy during which the kernel wrote would mix two moments, which no power cut does.
      await until(async () => {
        const before = completedWrites(device);
        await run("cp", ["--sparse=always", image, copy]);
        return before !== undefined && before === completedWrites(device);
      });
      // The mount is busy until the killed processes are gone.
      await until(() => run("umount", [mountPoint]).catch(() => false));
      renameSync(copy, image);
      await mount();
    },
  };
}

/** Undefined while requests are in flight. The fields are those of Linux's Documentation/block/stat.rst. */
function completedWrites(device: string): string | undefined {
  const fields = readFileSync(`/sys/block/${device}/stat`, "utf8").trim().split(/\s+/);
  return fields[8] === "0" ? fields[4] : undefined;
}
