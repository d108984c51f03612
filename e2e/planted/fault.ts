// The form of a row in the tables of planted faults.

/** Replaces a text that a file of the product has exactly once. The path starts at the repository's root. */
export type Patch = readonly [file: string, text: string, replacement: string];

/** A plausible slip that breaks a guarantee, and the test of the gate that finds it. */
export interface Fault {
  readonly patches: readonly Patch[];
  /** The test's file, from the repository's root. */
  readonly file: string;
  /** The test's title, or an end of its full name that no other test of the file has. */
  readonly title: string;
  /** A part of the message with which the test fails. It tells the fault from a crash or a timeout. */
  readonly failure: string;
}

/** Faults by their names, which say what is broken. */
export type Faults = Readonly<Record<string, Fault>>;
