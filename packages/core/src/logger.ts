import type { Log } from "@amqp/jetstream/internal";

export type { Log, LogLine } from "@amqp/jetstream/internal";

/** A logger that adds these fields to every line. */
export function childLogger(log: Log, added: object): Log {
  return {
    debug: (fields, text) => log.debug({ ...added, ...fields }, text),
    info: (fields, text) => log.info({ ...added, ...fields }, text),
    warn: (fields, text) => log.warn({ ...added, ...fields }, text),
    error: (fields, text) => log.error({ ...added, ...fields }, text),
  };
}
