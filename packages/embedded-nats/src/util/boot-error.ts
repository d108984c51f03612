/**
 * Why the gateway cannot start: one line with the failure and its remedy. It is logged once, and the process exits with code 1.
 * Any other error is a bug and is logged with its stack.
 */
export class BootError extends Error {
  override readonly name = "BootError";

  /**
   * @param what the failure, in the user's terms
   * @param remedy how to fix it; omitted only if `what` already says so
   */
  constructor(what: string, remedy?: string, options?: ErrorOptions) {
    super(remedy === undefined ? oneLine(what) : `${oneLine(what)}: ${oneLine(remedy)}`, options);
  }
}

function oneLine(text: string): string {
  return text.replaceAll(/\s+/g, " ").trim();
}
