/**
 * Why the gateway cannot start: one line with the failure and its remedy. It is logged once, and the process exits with
 * code 1. Any other error is a bug and is logged with its stack.
 */
export class BootError extends Error {
  override readonly name = "BootError";
  /** The failure, without a remedy that was given separately. */
  readonly what: string;

  /**
   * @param what the failure, in the user's terms
   * @param remedy how to fix it; omitted only if `what` already says so
   */
  constructor(what: string, remedy?: string, options?: ErrorOptions);
  /** This overload takes a message that already contains its remedy. */
  constructor(message: string, options: ErrorOptions);
  constructor(what: string, remedy?: string | ErrorOptions, options?: ErrorOptions) {
    const hasRemedy = typeof remedy === "string";
    super(
      hasRemedy ? `${oneLine(what)}: ${oneLine(remedy)}` : oneLine(what),
      hasRemedy ? options : (remedy ?? options),
    );
    this.what = oneLine(what);
  }
}

function oneLine(text: string): string {
  return text.replaceAll(/\s+/g, " ").trim();
}
