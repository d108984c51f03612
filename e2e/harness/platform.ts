// Skips the tests that this operating system cannot run. scripts/totals.ts prints the reasons.

const POSIX: readonly NodeJS.Platform[] = ["linux", "darwin", "freebsd"];
const PLATFORMS = {
  "POSIX signals": POSIX,
  "the command ps": POSIX,
  "a POSIX shell": POSIX,
  "the gateway's own sync of the store": POSIX,
  "Linux's /dev and /proc": ["linux"],
  "loopback addresses beside 127.0.0.1": ["linux", "win32"],
} satisfies Record<string, readonly NodeJS.Platform[]>;

let skipTest: ((reason: string) => void) | undefined;

/** each-file.ts calls it before each test. */
export function beginTest({ skip }: { readonly skip: (reason: string) => void }): void {
  skipTest = skip;
}

/**
 * Ends the running test as skipped if this system lacks the feature. Helpers and `beforeEach` hooks may call it too.
 */
export function needs(feature: keyof typeof PLATFORMS): void {
  if (!PLATFORMS[feature].some((each) => each === process.platform)) skipTest?.(`${process.platform} lacks ${feature}`);
}
