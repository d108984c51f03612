/**
 * The per-user folders: where the embedded server keeps its messages when AMQP_DATA_DIR names no other place, and where
 * a fetched nats-server is kept. The rules are pure, so that every platform's rule is tested on any.
 */
import { homedir } from "node:os";
import { posix, win32 } from "node:path";

/** The inputs of the rules: the environment, `process.platform` and `os.homedir()`. */
export interface Machine {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly platform: NodeJS.Platform;
  readonly home: string;
}

const NAME = "amqp-gateway";

/** Describes this machine. A user without `HOME` or an entry in /etc/passwd gets the home folder `/`, as in Docker. */
export function thisMachine(env: Machine["env"] = process.env): Machine {
  const { platform } = process;
  try {
    return { env, platform, home: homedir() };
  } catch {
    return { env, platform, home: "/" };
  }
}

/** The folder of the embedded server's messages: XDG's data home, or what macOS and Windows have for it. */
export function dataFolder({ env, platform, home }: Machine): string {
  if (platform === "win32") return win32.join(env.LOCALAPPDATA || win32.join(home, "AppData", "Local"), NAME, "Data");
  if (platform === "darwin") return posix.join(home, "Library", "Application Support", NAME);
  return posix.join(absolute(env.XDG_DATA_HOME) ?? posix.join(home, ".local", "share"), NAME);
}

/** The folder of fetched nats-servers, which may be deleted at any time. */
export function cacheFolder({ env, platform, home }: Machine): string {
  if (platform === "win32") return win32.join(env.LOCALAPPDATA || win32.join(home, "AppData", "Local"), NAME, "Cache");
  if (platform === "darwin") return posix.join(home, "Library", "Caches", NAME);
  return posix.join(absolute(env.XDG_CACHE_HOME) ?? posix.join(home, ".cache"), NAME);
}

/** The XDG specification says to ignore relative paths. */
function absolute(path: string | undefined): string | undefined {
  return path !== undefined && posix.isAbsolute(path) ? path : undefined;
}
