/** The system's code of an error, as `EADDRINUSE`. */
export function codeOf(error: unknown): unknown {
  // Under Jest, the errors of Node.js are no instances of this realm's `Error`.
  return typeof error === "object" && error !== null && "code" in error ? error.code : undefined;
}
