/**
 * The log: pino, pretty on a terminal and one JSON object a line elsewhere, on standard output. Fields with a
 * credential's name are redacted, in case somebody logs a whole configuration; config.ts already keeps credentials out
 * of displayed values.
 */
import { createRequire } from "node:module";
import process from "node:process";
import { Writable } from "node:stream";
import { type DestinationStream, type Logger, pino } from "pino";
import type { PrettyOptions } from "pino-pretty";
import type { LogLevel } from "../config/config.ts";

export type { Logger } from "pino";

/** Fields that a terminal omits: the message already contains them, or only programs read them. */
const HIDDEN_ON_TERMINAL = [
  ...["host", "port", "tlsPort", "opsPort", "managementPort", "nats", "embedded", "workers", "pid"],
  ...["dataDir", "syncInterval", "gateway", "leader", "connection", "statistics", "queues", "topics", "ca"],
];

const MAX_UNREAD_BYTES = 1024 * 1024;

const SECRETS = ["password", "pass", "token", "seed", "nkey", "creds", "response"];

/** The log of a command, whose results are on standard output: on standard error, as lines of text. */
export function createErrorLog(level: LogLevel): Logger {
  return toErrorLog(level, { destination: 2, sync: true });
}

/**
 * Like {@link createErrorLog}, but for a test broker, whose standard error may be a pipe that nobody reads. It then
 * drops lines instead of waiting.
 */
export function createNonBlockingLog(level: LogLevel): Logger {
  const { stderr } = process;
  if (stderr.listenerCount("error") === 0) stderr.on("error", () => undefined);
  // On Windows, Node.js makes a standard pipe blocking, and has no public way to undo that.
  if (process.platform === "win32" && !stderr.isTTY)
    (stderr as { _handle?: { setBlocking?(isBlocking: boolean): void } })._handle?.setBlocking?.(false);
  const destination = new Writable({
    write: (line, _, done) => {
      if (stderr.writableLength < MAX_UNREAD_BYTES) stderr.write(line);
      done();
    },
  });
  return toErrorLog(level, { destination });
}

function toErrorLog(level: LogLevel, output: PrettyOptions): Logger {
  const options = { ...output, colorize: process.stderr.isTTY && process.stderr.hasColors() };
  const whole = lines(options, "time");
  if (level !== "warn") return createLog(level, whole);
  // At a command's default level, the stack traces of warnings would bury the result.
  const brief = lines({ ...options, errorLikeObjectKeys: [] }, "time", "err.stack");
  return createLog(level, { write: (line) => (line.startsWith('{"level":"warn"') ? brief : whole).write(line) });
}

/**
 * Makes the log.
 * @param destination where it goes instead of standard output; a test's
 */
export function createLog(level: LogLevel, destination?: DestinationStream): Logger {
  const options = {
    level,
    base: null,
    redact: { paths: SECRETS.flatMap((name) => [name, `*.${name}`, `*.*.${name}`]), censor: "[redacted]" },
    formatters: { level: (label: string) => ({ level: label }) },
  };
  if (destination !== undefined) return pino(options, destination);
  // Synchronous, in this thread: the last line before an exit is the one that matters.
  if (process.stdout.isTTY) {
    // Without colours where NO_COLOR is set or the terminal has none.
    const colorize = process.stdout.hasColors();
    return pino(options, lines({ sync: true, colorize, translateTime: "SYS:HH:MM:ss.l" }));
  }
  return pino(options, pino.destination({ fd: 1, sync: true }));
}

/** One line of text for each event. The formatter is loaded on first use, since most commands log nothing. */
function lines(options: PrettyOptions, ...hidden: readonly string[]): DestinationStream {
  const ignore = [...HIDDEN_ON_TERMINAL, ...hidden].join();
  let stream: DestinationStream | undefined;
  return {
    write: (line) => {
      stream ??= createRequire(import.meta.url)("pino-pretty")({
        singleLine: true,
        ignore,
        ...options,
      }) as DestinationStream;
      stream.write(line);
    },
  };
}
