/** The finding of `check` about the format of the stored data. */

import { FORMAT, formatOf, isMigrated } from "@amqp/jetstream/internal";
import type { Note } from "./check.ts";

/** The name of the finding that announces a migration. */
export const UPGRADE = "upgrade";

/** Announces a migration, and returns whether one is due. The bucket's own finding names a higher format. */
export function noteMigration(metadata: Readonly<Record<string, string>> | undefined, note: Note): boolean {
  if (isMigrated(metadata) || formatOf(metadata) > FORMAT) return false;
  const remedy =
    "take a backup, and stop all gateways and commands of the former version, or this one refuses to start";
  note("warning", UPGRADE, `the next start migrates the data to format ${FORMAT}: ${remedy}`);
  return true;
}
