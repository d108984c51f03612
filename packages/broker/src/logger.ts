/**
 * The port to a logger, so that the broker depends on none. It has pino's call shape, so the gateway passes its logger
 * unchanged.
 */

/** One level of a log: fields first, then the line. */
export type LogLine = (fields: object, message: string) => void;

/** The interface of a log; pino's loggers implement it. */
export interface Log {
  readonly debug: LogLine;
  readonly info: LogLine;
  readonly warn: LogLine;
  readonly error: LogLine;
}

/** A logger that adds these fields to every line. */
export function childLogger(log: Log, added: object): Log {
  return {
    debug: (fields, text) => log.debug({ ...added, ...fields }, text),
    info: (fields, text) => log.info({ ...added, ...fields }, text),
    warn: (fields, text) => log.warn({ ...added, ...fields }, text),
    error: (fields, text) => log.error({ ...added, ...fields }, text),
  };
}
