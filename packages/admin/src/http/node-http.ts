/**
 * Loads Node's HTTP module without an `import`. An import reads every export, and `WebSocket` loads Node's HTTP client,
 * which wastes up to 14 MiB of memory.
 */
import type * as Http from "node:http";

const http: typeof Http = process.getBuiltinModule("node:http");

export const createServer: typeof Http.createServer = http.createServer;
export const STATUS_CODES: typeof Http.STATUS_CODES = http.STATUS_CODES;
